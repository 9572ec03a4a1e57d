// The script sandbox: the globals that Redis scripts have, in read-only tables.
//
// Lua 5.1 has no read-only tables. Scripts therefore see an empty view for each table, whose
// metatable forwards reads to the real table and rejects writes.

/** Lua code that runs once per interpreter. It returns the functions that `Interpreter` needs. */
export const SANDBOX = `
local host, real, names, debug = ...
local setmetatable, getmetatable, pairs, next, rawset = setmetatable, getmetatable, pairs, next, rawset
local type, tostring = type, tostring
local shown = {}

local function protect(t)
  local empty = setmetatable({}, { __index = t, __newindex = host.base.refuse, __metatable = false })
  real[empty] = t
  shown[#shown + 1] = empty
  return empty
end

local base = {}
for name in names:gmatch("%S+") do base[name] = _G[name] end
for name, value in pairs({
  next = host.base.next, pairs = host.base.pairs, rawget = host.base.rawget, rawset = host.base.rawset, pcall = host.base.pcall,
  setmetatable = host.base.setmetatable, load = host.base.load, loadstring = host.base.loadstring,
}) do base[name] = value end
math.random, math.randomseed = host.base.random, host.base.randomseed
for _, name in pairs({ "string", "table", "math", "coroutine" }) do base[name] = protect(_G[name]) end
-- Options are reset after each script, so one instance suffices.
host.libraries.cjson.new = function() return base.cjson end
for name, library in pairs(host.libraries) do base[name] = protect(library) end

local strings = getmetatable("")
strings.__metatable = protect({ __index = base.string })

-- Returns a table of globals and its read-only view.
local function globals(more)
  local values = {}
  for name, value in pairs(base) do values[name] = value end
  for name, value in pairs(more) do values[name] = value end
  values.server = values.redis
  setmetatable(values, { __index = host.base.missing })
  local empty = protect(values)
  values._G = empty
  return values, empty
end

-- The error handler. Converts an error to a table with its source and line.
local function explain(err)
  local at = debug.getinfo(2, "nSl")
  if at and at.what == "C" then at = debug.getinfo(3, "nSl") end
  if type(err) ~= "table" then err = { err = "ERR " .. tostring(err) } end
  if at then
    err.source = at.source
    err.line = at.currentline
  end
  return err
end

-- The globals while a function library loads: only \`redis\`, which Valkey calls \`server\`.
local function loading(redis)
  local missing = { __index = host.base.missing }
  local api = protect(setmetatable(redis, missing))
  return setmetatable({ redis = api, server = api }, missing)
end

-- Returns the globals of functions, and \`show\`, which redirects them to another table.
local function switch(values)
  local globals, empty = globals(values)
  local shows = { __index = globals, __newindex = host.base.refuse, __metatable = false }
  local function show(other) shows.__index = other or globals end
  globals._G = setmetatable({}, shows)
  real[globals._G] = globals
  shown[#shown + 1] = globals._G
  return globals._G, show
end

-- Removes values that functions such as table.insert wrote into the views.
local function clean()
  for _, empty in pairs(shown) do
    for key in next, empty do rawset(empty, key, nil) end
  end
end

return globals, protect, explain, clean, loading, switch
`;

/** The standard globals that scripts get unmodified. */
export const PLAIN_NAMES = "_VERSION assert collectgarbage error gcinfo getmetatable ipairs " +
  "rawequal select tonumber tostring type unpack xpcall";
