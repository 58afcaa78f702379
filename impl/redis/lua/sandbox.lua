-- Returns the function that runs a script with what it may use. No function here reads a file or loads code. No script can
-- reach a table that outlives its run.
local host = ...
local error, next, pcall, rawget, select, type, unpack, xpcall = error, next, pcall, rawget, select, type, unpack, xpcall
local math, string, table = math, string, table
local find, gsub, match, rep = string.find, string.gsub, string.match, string.rep
local flush, read, receive, send = host.flush, host.values.read, host.receive, host.send

-- The state of the present run. Its phase is "running", "asking" the server, or "abandoned" because the server has to read a
-- key first.
local phase, is_resp3, random_state

local function as_text(value)
  if type(value) == "string" then return value end
  return type(value) == "number" and tostring(value) or error("bad argument (string expected, got " .. type(value) .. ")", 3)
end

local function as_whole(value)
  local number = tonumber(value) or error("bad argument (number expected, got " .. type(value) .. ")", 3)
  return number == number and math.modf(number) or 0
end

string.dump, string.gfind = nil, nil

function string.rep(text, count)
  return text == "" and "" or rep(text, count)
end

function math.randomseed(seed)
  random_state = host.bit.tobit(as_whole(seed)) % 2 ^ 32 * 2 ^ 16 + 0x330E
end

function math.random(least, most)
  random_state = host.random(random_state)
  local share = math.floor(random_state / 2 ^ 17) % (2 ^ 31 - 1) / (2 ^ 31 - 1)
  if least == nil then return share end
  if most == nil then least, most = 1, least end
  least, most = as_whole(least), as_whole(most)
  if least > most then error("bad argument to 'random' (interval is empty)", 2) end
  return math.floor(share * (most - least + 1)) + least
end

-- Lua counts the results in a C `int`, and writes beyond its stack if that overflows (CVE-2025-46817). It never
-- returns more than 8,000.
local function bounded_unpack(items, first, last)
  if type(items) ~= "table" then return unpack(items) end
  first, last = as_whole(first or 1), as_whole(last or #items)
  if first > last then return end
  if last - first >= 8000 then error("too many results to unpack", 2) end
  return unpack(items, first, last)
end

-- Only a run that is "running" can catch an error, or ask.
local function if_running(...)
  if phase ~= "running" then error(phase) end
  return ...
end

-- As in Redis, `pcall` gives the text of a command's error, and the handler of `xpcall` gets its table.
local function caught(is_ok, ...)
  if is_ok then return true, ... end
  local why = if_running(...)
  return false, type(why) == "table" and rawget(why, "err") or why
end

local function begin_question(tag, content)
  if_running()
  phase = "asking"
  send(tag, content)
end

local function await_answer()
  flush()
  local tag, content = receive()
  local null = false
  if is_resp3 then null = nil end
  local answer = read(null, tag, content)
  phase = tag == "a" and "abandoned" or "running"
  return if_running(answer)
end

local function try(...)
  local words, count = { ... }, select("#", ...)
  for place = 1, count do
    local kind = type(words[place])
    if kind ~= "string" and kind ~= "number" then
      return { err = "ERR Lua redis lib command arguments must be strings or integers" }
    end
  end
  begin_question("c", count)
  for place = 1, count do send(type(words[place]) == "string" and "S" or "n", words[place]) end
  return await_answer()
end

local function sha1hex(text)
  begin_question("H", as_text(text))
  return await_answer()
end

local major, minor, patch = match(host.version, "(%d+)%.(%d+)%.(%d+)")
local redis = {
  pcall = try,
  call = function(...)
    local reply = try(...)
    if type(reply) == "table" and reply.err then
      error(reply)
    end
    return reply
  end,
  error_reply = function(text)
    text = gsub(as_text(text), "^%-", "")
    return { err = find(text, " ", 1, true) and text or "ERR " .. text }
  end,
  status_reply = function(text) return { ok = text } end,
  sha1hex = sha1hex,
  setresp = function(version)
    version = tonumber(version)
    if version ~= 2 and version ~= 3 then error({ err = "ERR RESP version must be 2 or 3." }) end
    is_resp3 = version == 3
  end,
  REDIS_VERSION = host.version, REDIS_VERSION_NUM = major * 2 ^ 16 + minor * 2 ^ 8 + patch,
  replicate_commands = function() return true end,
  log = function() end,
  LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
}

local globals = {
  redis = redis, cjson = host.cjson, bit = host.bit, string = string, math = math, _VERSION = _VERSION,
  table = {
    concat = table.concat, getn = table.getn, insert = table.insert, maxn = table.maxn, remove = table.remove,
    sort = table.sort,
  },
  unpack = bounded_unpack,
  pcall = function(...) return caught(pcall(...)) end,
  xpcall = function(work, handler) return if_running(xpcall(work, handler)) end,
}
for _, name in ipairs {
  "assert", "error", "getmetatable", "ipairs", "next", "pairs", "rawequal", "rawget", "rawset", "select", "setmetatable",
  "tonumber", "tostring", "type",
} do
  globals[name] = _G[name]
end

local of_strings = getmetatable("")
of_strings.__metatable = false

-- A run gets its own copy of a library when it first names it.
local on_demand = {
  __index = function(own, name)
    local value = globals[name]
    if value == nil then
      error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
    elseif type(value) == "table" then
      local copy = {}
      for key, item in next, value do copy[key] = item end
      if value == string then of_strings.__index = copy end
      value = copy
    end
    own[name] = value
    return value
  end,
}

-- Returns what `pcall` does, and whether the script has chosen RESP3.
local nothing = {}
return function(script, KEYS, ARGV, seed)
  phase, is_resp3, random_state = "running", false, seed
  local is_ok, result = pcall(setfenv(script, setmetatable({ KEYS = KEYS, ARGV = ARGV }, on_demand)))
  -- The stack has overflowed in the middle of a message. That ends the process.
  assert(phase ~= "asking")
  setfenv(script, nothing)
  of_strings.__index = string
  return is_ok, result, is_resp3
end
