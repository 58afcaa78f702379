-- Compiles and runs the scripts that the server sends, until the server ends the process. `interpreter.rs` is the other end.
local host = ...
local allow, flush, receive, send = host.allow, host.flush, host.receive, host.send
local read, write = host.values.read, host.values.write

-- With more compiled scripts and garbage than this, the next script would lack the memory.
local KEPT_KIB_MAX = 2048

-- Functions by their source.
local compiled = {}

local function compile(source)
  if compiled[source] then return compiled[source] end
  -- Lua does not check compiled code, so only text is taken.
  if source:byte(1) == 27 then return nil, "attempt to load a binary chunk" end
  -- The name is a constant of this function, so the collector cannot free it under the parser (CVE-2025-49844).
  local script, why = loadstring(source, "@user_script")
  compiled[source] = script
  return script, why
end

local function next_value()
  return read(nil, receive())
end

local function serve(request, source)
  local instructions, seed, keys, arguments
  if request == "R" then instructions, seed, keys, arguments = next_value(), next_value(), next_value(), next_value() end
  local script, why = compile(source)
  if not script then return send("X", why:sub(1, 4000)) end
  if request ~= "R" then return send("r", 0) end
  allow(instructions)
  local is_ok, result, is_resp3 = host.sandbox(script, keys, arguments, seed)
  send(is_ok and "r" or "f", allow())
  write(result, is_resp3, 0)
end

send("b", host.is_confined and 1 or 0)
while true do
  flush()
  if collectgarbage("count") > KEPT_KIB_MAX then
    compiled = {}
    -- Each cycle only halves the stack and the table of strings.
    repeat
      local before = collectgarbage("count")
      collectgarbage()
    until collectgarbage("count") > before - 64
  end
  serve(receive())
end
