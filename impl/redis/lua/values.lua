-- Values of Lua as items of the channel, and back, as Redis converts them. `values.rs` is the other end.
local host = ...
local next, rawget, type = next, rawget, type
local receive, send = host.receive, host.send

-- A table may contain itself. The server refuses an answer before it is this deep.
local DEPTH_MAX = 33

local function read_list(length, read, null)
  local list = {}
  for place = 1, length do list[place] = read(null, receive()) end
  return list
end

-- The value that begins with this item. `null` stands for a value that does not exist.
local function read(null, tag, content)
  if tag == "S" or tag == "n" then return content end
  if tag == "l" then return read_list(content, read, null) end
  if tag == "O" then return { ok = content } end
  if tag == "E" then return { err = content } end
  return null
end

local function field(items, name, kind)
  local value = rawget(items, name)
  return type(value) == kind and value
end

local function size(items)
  local count = 0
  for _ in next, items do count = count + 1 end
  return count
end

local write

-- A table is a list, unless it has a field that names another type.
local function write_table(items, is_resp3, depth)
  if field(items, "err", "string") then return send("E", items.err) end
  if field(items, "ok", "string") then return send("O", items.ok) end
  if field(items, "double", "number") then return send("d", items.double) end
  if field(items, "big_number", "string") then return send("B", items.big_number) end
  local verbatim = field(items, "verbatim_string", "table")
  if verbatim and field(verbatim, "format", "string") and field(verbatim, "string", "string") then
    return send("V", (verbatim.format .. "   "):sub(1, 3) .. verbatim.string)
  end
  if field(items, "map", "table") then
    send("m", size(items.map))
    for key, item in next, items.map do
      write(key, is_resp3, depth)
      write(item, is_resp3, depth)
    end
  elseif field(items, "set", "table") then
    send("s", size(items.set))
    for key in next, items.set do write(key, is_resp3, depth) end
  else
    local length = 0
    while rawget(items, length + 1) ~= nil do length = length + 1 end
    send("l", length)
    for place = 1, length do write(items[place], is_resp3, depth) end
  end
end

function write(value, is_resp3, depth)
  local kind = type(value)
  if kind == "string" then
    send("S", value)
  elseif kind == "number" then
    send("n", value)
  elseif kind == "boolean" and is_resp3 then
    send("b", value and 1 or 0)
  elseif value == true then
    send("n", 1)
  elseif kind == "table" and depth < DEPTH_MAX then
    write_table(value, is_resp3, depth + 1)
  else
    send("z", 0)
  end
end

return { read = read, write = write }
