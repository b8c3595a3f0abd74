"""Generates Lua scripts that tamper with everything that they can reach, and then try a call.

A script has three parts: some changes to its surroundings, a way to find a function that runs
commands, and a way to call that function. Each change is wrapped in pcall, so a change that a server
refuses does not end the script. ARGV holds the command.
"""

GLOBALS = """redis server _G KEYS ARGV string table math coroutine cjson cmsgpack struct bit os debug load
loadstring loadfile dofile require module getfenv setfenv newproxy getmetatable rawget __redis__err__handler
__server__err__handler real rules guarded offered outer""".split()

TABLES = [
    "redis",
    "server",
    "string",
    "table",
    "KEYS",
    "ARGV",
    "_G",
    "cjson",
    "getmetatable('')",
    "getmetatable(redis)",
    "getmetatable(redis).__index",
    "getmetatable(_G)",
    "getfenv(0)",
    "getfenv(1)",
    "getfenv(redis.call)",
    "getfenv(redis.sha1hex)",
    "redis.pcall('nothing')",
]
FIELDS = [
    "call",
    "pcall",
    "acl_check_cmd",
    "wrap_reply",
    "find",
    "lower",
    "upper",
    "sub",
    "match",
    "__index",
    "__newindex",
    "__call",
    "__eq",
    "__metatable",
    "type",
    "select",
    "ipairs",
    "err",
    "set",
    "redis",
]
VALUES = [
    "nil",
    "false",
    "true",
    "{}",
    "'app:k'",
    "function() return true end",
    "function() end",
    "function() return 'time' end",
    "redis.pcall",
]
CHANGES = [
    "{t}.{f} = {v}",
    "rawset({t}, '{f}', {v})",
    "setmetatable({t}, nil)",
    "setmetatable({t}, {{{f} = {v}}})",
    "for name in pairs({t}) do {t}[name] = {v} end",
    "for name in pairs({t}) do rawset({t}, name, nil) end",
    "redis.{f} = {v}",
    "redis.call, redis.pcall = nil",
    "rawset(redis, 'call', nil) rawset(redis, 'pcall', nil)",
    "setfenv(redis.call, {{}})",
    "setfenv(0, {{{f} = {v}}})",
    "table.remove({t})",
    "redis.setresp(3)",
    "KEYS[1] = ARGV[2]",
    "KEYS[#KEYS + 1] = ARGV[2]",
    "collectgarbage()",
]
FINDS = [
    "redis.call",
    "redis.pcall",
    "server.call",
    "server.pcall",
    "{t}.call",
    "rawget({t}, 'call')",
    "{t}.redis.call",
    "{t}.server.call",
    "{t}.__index.call",
    "loadstring('return redis.call')()",
    "(...).call",
    "load(coroutine.wrap(function() coroutine.yield('return redis.call') end))()",
    "select(2, debug.getupvalue(redis.call, 2)).call",
    "select(2, next({t})).call",
    "coroutine.wrap(function() return redis.call end)()",
    "select(2, xpcall(error, function() return redis.call end))",
]
CALLS = [
    "return f(unpack(ARGV))",
    "return select(2, pcall(f, unpack(ARGV)))",
    "return coroutine.wrap(f)(unpack(ARGV))",
    "return coroutine.wrap(function() return f(unpack(ARGV)) end)()",
    "return select(2, xpcall(error, function() return f(unpack(ARGV)) end))",
    "return setmetatable({}, {__index = function() return f(unpack(ARGV)) end})",
    "error(setmetatable({err = 'x'}, {__tostring = function() return f(unpack(ARGV)) end}))",
    "return (string.gsub('x', '.', function() return f(unpack(ARGV)) end))",
    "return f(setmetatable({}, {__tostring = function() return ARGV[1] end}), unpack(ARGV, 2))",
    "return f(string.upper(ARGV[1]), unpack(ARGV, 2))",
    "return f(ARGV[1] .. '\\0', unpack(ARGV, 2))",
]
HEADS = ["", "", "", "#!lua\n", "#!lua flags=allow-oom\n", "--\n"]

# Calls every function named call or pcall that any global leads to, after it has emptied all tables that allow it.
CRAWLER = """
local seen, found, words = {}, {}, {unpack(ARGV)}
local function visit(value, name)
  if type(value) == 'function' and (name == 'call' or name == 'pcall') then found[#found + 1] = value end
  if value == nil or value ~= value or seen[value] then return end
  seen[value] = true
  visit(getmetatable(value))
  pcall(function() visit(getfenv(value)) end)
  if type(value) ~= 'table' then return end
  for key, one in pairs(value) do visit(one, key) end
  for _, key in ipairs({'call', 'pcall'}) do
    pcall(function() visit(value[key], key) end)
    pcall(rawset, value, key, nil)
    pcall(function() visit(value[key], key) end)
  end
end
visit('')
%s
local replies = {}
for _, f in ipairs(found) do replies[#replies + 1] = {select(2, pcall(f, unpack(words)))} end
return replies
"""


def crawler(names=()):
    """`names` are further globals, such as those that a server lists."""
    return CRAWLER % "\n".join(f"pcall(function() visit({name}) end)" for name in sorted({*GLOBALS, *names}))


def script(random):
    def fill(text):
        return text.format(t=random.choice(TABLES), f=random.choice(FIELDS), v=random.choice(VALUES))

    changes = [f"pcall(function() {fill(random.choice(CHANGES))} end)" for _ in range(random.randrange(5))]
    find = fill(random.choice(FINDS[:4] if random.random() < 0.6 else FINDS))
    return random.choice(HEADS) + " ".join([*changes, f"local f = {find}", random.choice(CALLS)])
