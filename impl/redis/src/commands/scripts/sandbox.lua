-- Runs a script with what it may use, and returns what `pcall` does. No function here reads a file, loads code, or can
-- go on for long without being counted.
local script, KEYS, ARGV, host = ...
local error, pcall, rawget, select, type, unpack = error, pcall, rawget, select, type, unpack
local string, table = string, table
local format, rep = string.format, string.rep

local function length(text)
  return type(text) == "string" and #text or 32
end

for _, name in ipairs { "find", "match", "gmatch", "gsub" } do
  local search = string[name]
  string[name] = function(text, pattern, ...)
    local _, is_plain = ...
    if name == "find" and is_plain then
      host.search(length(text), pattern)
    else
      host.search(length(text), pattern, name ~= "gmatch")
    end
    return search(text, pattern, ...)
  end
end
string.dump, string.gfind = nil, nil

function string.rep(text, count)
  return text == "" and "" or rep(text, count)
end

-- A table with holes can have any length.
local function list(items, place)
  if type(items) == "table" and #items > 2 ^ 21 or (tonumber(place) or 0) < 0 or (tonumber(place) or 0) > 2 ^ 21 then
    host.too_large()
  end
  return items
end

local function caught(is_ok, ...)
  if is_ok then
    return true, ...
  end
  local why = ...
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
  return host.call(words)
end

local redis = {
  pcall = try,
  call = function(...)
    local reply = try(...)
    if type(reply) == "table" and reply.err then
      error(reply)
    end
    return reply
  end,
  error_reply = function(text) return { err = text } end,
  status_reply = function(text) return { ok = text } end,
  sha1hex = host.sha1,
  replicate_commands = function() return true end,
  log = function() end,
  LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
}

local globals = {
  KEYS = KEYS, ARGV = ARGV, redis = redis, string = string, math = math, _VERSION = _VERSION,
  table = {
    concat = table.concat,
    getn = table.getn,
    insert = function(items, ...) return table.insert(list(items, select("#", ...) > 1 and ...), ...) end,
    remove = function(items, ...) return table.remove(list(items), ...) end,
    sort = function(items, is_before)
      table.sort(items, function(one, other)
        if is_before then return (is_before(one, other)) end
        return one < other
      end)
    end,
  },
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
  "tonumber", "tostring", "type", "unpack",
} do
  globals[name] = _G[name]
end
setmetatable(globals, {
  __index = function(_, name)
    error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
  end,
})

return pcall(setfenv(script, globals))
