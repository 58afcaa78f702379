-- Returns the function that runs a script with what it may use. No function here reads a file, loads code, or can go on for
-- long without being counted. No script can reach a table that outlives its run.
local host, cjson = ...
local error, next, pcall, rawget, select, type, unpack = error, next, pcall, rawget, select, type, unpack
local math, string, table = math, string, table
local find, format, gsub, match, rep, sub = string.find, string.format, string.gsub, string.match, string.rep, string.sub

-- The state of the present run.
local call, is_resp3, random_state

local function as_text(value)
  if type(value) == "string" then return value end
  return type(value) == "number" and tostring(value) or error("bad argument (string expected, got " .. type(value) .. ")", 3)
end

local function as_whole(value)
  local number = tonumber(value) or error("bad argument (number expected, got " .. type(value) .. ")", 3)
  return number == number and math.modf(number) or 0
end

-- How many bytes a search skips.
local function offset(text, first)
  if first == nil then return 0 end
  first = as_whole(first)
  return math.max(0, math.min(#text, first < 0 and #text + first or first - 1))
end

-- The host counts the steps of each search before Lua makes it.
function string.find(text, pattern, first, is_plain)
  text, pattern = as_text(text), as_text(pattern)
  local from = offset(text, first)
  host.find(text, pattern, from, not not is_plain)
  return find(text, pattern, from + 1, is_plain)
end

function string.match(text, pattern, first)
  text, pattern = as_text(text), as_text(pattern)
  local from = offset(text, first)
  host.find(text, pattern, from)
  return match(text, pattern, from + 1)
end

local gmatch = string.gmatch
function string.gmatch(text, pattern)
  text, pattern = as_text(text), as_text(pattern)
  local next_match, from = gmatch(text, pattern), 0
  -- Here it is no anchor.
  if sub(pattern, 1, 1) == "^" then pattern = "%" .. pattern end
  return function()
    from = host.find(text, pattern, from) or from
    return next_match()
  end
end

function string.gsub(text, pattern, replacement, most)
  text, pattern = as_text(text), as_text(pattern)
  most = most == nil and #text + 1 or math.max(0, math.min(#text + 1, as_whole(most)))
  host.replace(text, pattern, type(replacement) == "string" and #replacement or 32, most)
  return gsub(text, pattern, replacement, most)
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

-- A table with holes can have any length.
local function list(items, place)
  if type(items) == "table" and #items > 2 ^ 21 or (tonumber(place) or 0) < 0 or (tonumber(place) or 0) > 2 ^ 21 then
    host.too_large()
  end
  return items
end

-- Lua counts the results in a C `int`, and writes beyond its stack if that overflows (CVE-2025-46817).
local function bounded_unpack(items, first, last)
  if type(items) ~= "table" then return unpack(items) end
  first, last = as_whole(first or 1), as_whole(last or #items)
  if first > last then return end
  if first < -2 ^ 30 or last >= 2 ^ 30 then error("too many results to unpack", 2) end
  return unpack(items, first, last)
end

local function caught(is_ok, ...)
  if is_ok then
    return true, ...
  end
  local why = ...
  if type(why) == "userdata" and why ~= cjson.null then
    why = host.message(why)
  end
  if why == "not enough memory" then
    host.too_large()
  end
  host.check()
  return false, type(why) == "table" and rawget(why, "err") or why
end

local function protected(...)
  return caught(pcall(...))
end

local function try(...)
  local words = { ... }
  for place = 1, select("#", ...) do
    if type(words[place]) == "number" then
      words[place] = format("%.17g", words[place])
    elseif type(words[place]) ~= "string" then
      return { err = "ERR Lua redis lib command arguments must be strings or integers" }
    end
  end
  return call(words, is_resp3)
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
  sha1hex = host.sha1,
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
  redis = redis, cjson = cjson, bit = host.bit, string = string, math = math, _VERSION = _VERSION,
  table = {
    concat = table.concat,
    getn = table.getn,
    maxn = table.maxn,
    insert = function(items, ...) return table.insert(list(items, select("#", ...) > 1 and ...), ...) end,
    remove = function(items, ...) return table.remove(list(items), ...) end,
    sort = function(items, is_before)
      table.sort(items, function(one, other)
        if is_before then return (is_before(one, other)) end
        return one < other
      end)
    end,
  },
  unpack = bounded_unpack,
  pcall = protected,
  -- Lua would call the handler at a moment at which nothing is counted.
  xpcall = function(work, handler)
    local results = { protected(work) }
    if results[1] then return unpack(results) end
    return false, handler(results[2])
  end,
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
return function(script, KEYS, ARGV, host_call)
  call, is_resp3, random_state, of_strings.__index = host_call, false, nil, string
  local is_ok, result = pcall(setfenv(script, setmetatable({ KEYS = KEYS, ARGV = ARGV }, on_demand)))
  setfenv(script, nothing)
  return is_ok, result, is_resp3
end
