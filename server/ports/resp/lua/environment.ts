import { REDIS_VERSION } from '../commands/server.ts';

/** The functions that the environment receives from the engine, in this order. */
export const HOST_FUNCTIONS = [
  'call',
  'pcall',
  'sha1hex',
  'setresp',
  'seed',
  'format_wide',
] as const;

/**
 * Lua code that replaces the standard globals with those that Valkey gives a script. It returns the
 * table that receives KEYS and ARGV, and the error handler.
 *
 * The read-only tables only reproduce Valkey's errors. What isolates scripts from each other is
 * that each one starts from a copy of the memory.
 */
export const ENVIRONMENT = String.raw`
local call, protected_call, sha1hex, setresp, seed, format_wide = ...
local getinfo, format, gsub, random, randomseed =
  debug.getinfo, string.format, string.gsub, math.random, math.randomseed
-- A script can change the methods of strings, so the check for bytecode must not use them.
local byte, tonumber = string.byte, tonumber
local pcall, loadstring, rawset, setmetatable = pcall, loadstring, rawset, setmetatable

local function fail(message) error({ err = 'ERR ' .. message }) end

local redis = {
  call = call, pcall = protected_call, sha1hex = sha1hex, setresp = setresp,
  LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
  REPL_NONE = 0, REPL_AOF = 1, REPL_SLAVE = 2, REPL_REPLICA = 2, REPL_ALL = 3,
  REDIS_VERSION = '${REDIS_VERSION}', REDIS_VERSION_NUM = ${versionNumber(REDIS_VERSION)},
}

function redis.replicate_commands() return true end

-- Every write is replicated.
function redis.set_repl() end

-- A message could hold keys and arguments, which the server never logs.
function redis.log(...)
  if select('#', ...) < 2 then fail('server.log() requires two arguments or more.') end
end

local function reply_of(make)
  return function(...)
    local text = ...
    if select('#', ...) == 1 and type(text) == 'string' then return make(text) end
    return { err = 'ERR wrong number or type of arguments' }
  end
end

redis.status_reply = reply_of(function(text) return { ok = text } end)
redis.error_reply = reply_of(function(text)
  text = text:match('^%-?(%Z*)')
  local code, message = text:match('^([^ ]* )[\r\n]*(.-)[\r\n]*$')
  return { err = code and code .. message or 'ERR ' .. text }
end)

-- A C long has 32 bits in WebAssembly, so the host formats larger integers.
local function is_wide(value, conversion)
  local number = tonumber(value)
  return number ~= nil and (number >= 2^31 or number <= (conversion:find('[di]') and -2^31 or -1))
end

function string.format(template, ...)
  local values, count, at = { ... }, select('#', ...), 0
  if type(template) ~= 'string' then return format(template, ...) end
  template = gsub(template, '%%([-+ #0]*)(%d?%d?)(%.?%d?%d?)(.)', function(flags, width, precision, conversion)
    if conversion == '%' then return nil end
    at = at + 1
    if precision:find('^%d') then return nil end
    if not conversion:find('[diouxX]') or not is_wide(values[at], conversion) then return nil end
    values[at] = format_wide(values[at], flags, width, precision, conversion)
    return '%s'
  end)
  return format(template, unpack(values, 1, count))
end

-- For the same reason, a number in another base would stop at 2^32 - 1.
local function wide_tonumber(...)
  local text, base = ...
  local number = tonumber(...)
  if number ~= 2^32 - 1 or base == nil or tonumber(base) == 10 then return number end
  number = 0
  for digit in tostring(text):gmatch('%w') do
    number = number * base + (tonumber(digit, base) or 0)
  end
  return math.min(number, 2^64)
end

-- The generator's state is part of the copied memory, so every script would get the same numbers.
local is_seeded = false

function math.randomseed(...)
  is_seeded = true
  return randomseed(...)
end

function math.random(...)
  if not is_seeded then math.randomseed(seed()) end
  return random(...)
end

local function unwrap_error(succeeded, first, ...)
  if not succeeded and type(first) == 'table' and type(first.err) == 'string' then
    return false, first.err
  end
  return succeeded, first, ...
end

local read_only_tables = {}

local function reject_write() error('Attempt to modify a readonly table', 2) end

local function read_only(contents)
  local proxy = setmetatable({}, { __index = contents, __newindex = reject_write, __metatable = false })
  read_only_tables[proxy] = true
  return proxy
end

string.dump = nil
local globals = {
  redis = read_only(redis), string = read_only(string), table = read_only(table),
  math = read_only(math), coroutine = read_only(coroutine),
  tonumber = wide_tonumber,
  pcall = function(...) return unwrap_error(pcall(...)) end,
  loadstring = function(source, name)
    if type(source) == 'string' and byte(source, 1) == 27 then return nil, 'bytecode is not allowed' end
    return loadstring(source, name)
  end,
  rawset = function(target, key, value)
    if read_only_tables[target] then reject_write() end
    return rawset(target, key, value)
  end,
}
globals.server = globals.redis
for name in ([[_VERSION assert collectgarbage error gcinfo getmetatable ipairs next pairs rawequal
    rawget select setmetatable tostring type unpack xpcall]]):gmatch('%S+') do
  globals[name] = _G[name]
end
globals._G = read_only(setmetatable(globals, {
  __index = function(_, name)
    error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
  end,
}))

local function handle_error(raised)
  local message = type(raised) ~= 'table' and 'ERR ' .. tostring(raised) or rawget(raised, 'err')
  if type(message) ~= 'string' and type(message) ~= 'number' then message = 'ERR unknown error' end
  message = tostring(message):match('^%Z*')
  for level = 2, 20 do
    local frame = getinfo(level, 'Sl')
    if frame and frame.source == '@user_script' then
      return message .. ' script: on @user_script:' .. frame.currentline .. '.'
    end
  end
  return message
end

-- Code that is compiled from now on gets these globals.
local script_globals = globals._G
for _, name in ipairs({ 'io', 'os', 'debug', 'package', 'require', 'module', 'dofile', 'loadfile' }) do
  _G[name] = nil
end
setfenv(0, script_globals)
return globals, handle_error
`;

/** Returns a version as in REDIS_VERSION_NUM: one byte for each part. */
function versionNumber(version: string): number {
  return version.split('.').reduce((number, part) => number * 256 + Number(part), 0);
}
