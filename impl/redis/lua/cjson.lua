-- The library `cjson`, with the default settings that it has in Redis. No pattern here backtracks.
local null = (...).null
local char, format, gsub, match, sub = string.char, string.format, string.gsub, string.match, string.sub
local concat, floor, huge = table.concat, math.floor, math.huge
local DEPTH_MAX = 1000

local unescaped = { ['"'] = '"', ["\\"] = "\\", ["/"] = "/", b = "\b", f = "\f", n = "\n", r = "\r", t = "\t" }
local escaped = { ["\127"] = "\\u007f" }
for code = 0, 31 do escaped[char(code)] = format("\\u%04x", code) end
for letter, meaning in pairs(unescaped) do escaped[meaning] = "\\" .. letter end

local function refuse(value, why)
  error("Cannot serialise " .. type(value) .. ": " .. why, 0)
end

-- The length of a table that is an array, or 0.
local function array_length(items)
  local last, count = 0, 0
  for key in next, items do
    if type(key) ~= "number" or key < 1 or floor(key) ~= key then return 0 end
    last, count = key > last and key or last, count + 1
  end
  if last > 10 and last > 2 * count then refuse(items, "excessively sparse array") end
  return last
end

local function encode(value, depth)
  local kind = type(value)
  if kind == "string" then
    return '"' .. gsub(value, '[%c"\\/]', escaped) .. '"'
  elseif kind == "number" then
    if value ~= value or value == huge or value == -huge then refuse(value, "must not be NaN or Inf") end
    return format("%.14g", value)
  elseif kind == "boolean" then
    return tostring(value)
  elseif value == nil or value == null then
    return "null"
  elseif kind ~= "table" then
    refuse(value, "type not supported")
  elseif depth > DEPTH_MAX then
    error("Cannot serialise, excessive nesting (" .. depth .. ")", 0)
  end
  local parts, length = {}, array_length(value)
  if length > 0 then
    for place = 1, length do parts[place] = encode(rawget(value, place), depth + 1) end
    return "[" .. concat(parts, ",") .. "]"
  end
  for key, item in next, value do
    if type(key) == "number" then key = encode(key) end
    if type(key) ~= "string" then refuse(key, "table key must be a number or string") end
    parts[#parts + 1] = encode(key) .. ":" .. encode(item, depth + 1)
  end
  return "{" .. concat(parts, ",") .. "}"
end

local function expected(what, text, at)
  error(format("Expected %s but found %s at character %d", what, at > #text and "T_END" or "invalid token", at), 0)
end

local function utf8(code)
  if code < 0x80 then return char(code) end
  local tail, room = "", 0x40
  while code >= room do
    tail, code, room = char(0x80 + code % 0x40) .. tail, floor(code / 0x40), room / 2
  end
  return char(0x100 - 2 * room + code) .. tail
end

-- This and the next two functions return what begins `at`, and the position after it.
local function decode_escape(text, at)
  local meaning = unescaped[sub(text, at + 1, at + 1)]
  if meaning then return meaning, at + 2 end
  local high, low = match(text, "^\\u([dD][89abAB]%x%x)\\u([dD][c-fC-F]%x%x)", at)
  if high then return utf8(0x10000 + tonumber(high, 16) % 0x400 * 0x400 + tonumber(low, 16) % 0x400), at + 12 end
  local code = tonumber(match(text, "^\\u(%x%x%x%x)", at) or "", 16)
  if not code or code >= 0xD800 and code <= 0xDFFF then expected("an escape code", text, at) end
  return utf8(code), at + 6
end

local function decode_string(text, at)
  local parts
  at = at + 1
  while true do
    local plain, stop, mark = match(text, '^([^"\\%z]*)()(.?)', at)
    if mark == '"' then return parts and concat(parts) .. plain or plain, stop + 1 end
    if mark ~= "\\" then expected("the end of a string", text, stop) end
    mark, at = decode_escape(text, stop)
    parts = parts or {}
    parts[#parts + 1] = plain .. mark
  end
end

-- The next position that has no space, and its character.
local TOKEN = "^[ \t\r\n]*()(.?)"
local words = { ["true"] = true, ["false"] = false, null = null }

local function decode(text, from, depth)
  local at, mark = match(text, TOKEN, from)
  if mark == '"' then return decode_string(text, at) end
  if mark ~= "[" and mark ~= "{" then
    local word, after = match(text, "^([%w.+-]*)()", at)
    local value = words[word]
    if value == nil then value = mark ~= "." and tonumber(word) or expected("value", text, at) end
    return value, after
  end
  if depth > DEPTH_MAX then error(format("Found too many nested data structures (%d) at character %d", depth, at), 0) end
  local items, key, closing = {}, 0, mark == "[" and "]" or "}"
  at, mark = match(text, TOKEN, at + 1)
  if mark == closing then return items, at + 1 end
  while true do
    if closing == "]" then
      key = key + 1
    else
      if mark ~= '"' then expected("object key string", text, at) end
      key, at = decode_string(text, at)
      at, mark = match(text, TOKEN, at)
      if mark ~= ":" then expected("colon", text, at) end
      at = at + 1
    end
    items[key], at = decode(text, at, depth + 1)
    at, mark = match(text, TOKEN, at)
    if mark == closing then return items, at + 1 end
    if mark ~= "," then expected(closing == "]" and "comma or array end" or "comma or object end", text, at) end
    at, mark = match(text, TOKEN, at + 1)
  end
end

return {
  null = null,
  encode = function(...)
    if select("#", ...) ~= 1 then error("bad argument #1 to 'encode' (expected 1 argument)", 2) end
    return encode(..., 1)
  end,
  decode = function(text)
    if type(text) == "number" then text = tostring(text) end
    if type(text) ~= "string" then error("bad argument #1 to 'decode' (string expected, got " .. type(text) .. ")", 2) end
    local value, after = decode(text, 1, 1)
    local at, mark = match(text, TOKEN, after)
    if mark ~= "" then expected("the end", text, at) end
    return value
  end,
}
