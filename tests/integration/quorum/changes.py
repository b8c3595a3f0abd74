"""Random changes of one key, for quorum_effects_test.py: single commands, transactions and scripts.
They prefer what depends on time, chance or a server's settings."""

import json
import random

TYPES = ("string", "list", "set", "hash", "zset", "stream")
LARGE = 300  # elements: with their padding they take more than 2 KiB
# Runs the commands in ARGV[1]. Numbers stay Lua's numbers, and "now" differs from run to run.
SCRIPT = """
local program = cjson.decode(ARGV[1])
redis.setresp(program.protocol)
for _, words in ipairs(program.commands) do
  for i, word in ipairs(words) do
    if word == 'now' then words[i] = redis.call('TIME')[2] / 7 end
  end
  redis[program.call](unpack(words))
end
if program.fails then error('after the writes') end
return #program.commands"""


def element(number):
    return f"{number:080}"


def filling(kind, key, count):
    """Returns the commands that add `count` elements."""
    names = [element(i) for i in range(count)]
    if kind == "stream":
        return [("XADD", key, "*", "f", name * 30) for name in names[::20]]
    return [
        {
            "string": ("APPEND", key, "".join(names)),
            "list": ("RPUSH", key, *names),
            "set": ("SADD", key, *names),
            "hash": ("HSET", key, *[word for name in names for word in (name, 1)]),
            "zset": ("ZADD", key, *[word for pair in enumerate(names) for word in pair]),
        }[kind]
    ]


class Changes:
    def __init__(self, seed):
        self.random = random.Random(seed)

    def change(self, kind, key):
        """Returns the commands of one change."""
        pick = self.random.choice
        way = pick(("script", "script", "transaction", "command"))
        if way == "command":
            return self.commands(kind, key, False)
        commands = [one for _ in range(self.random.randint(1, 5)) for one in self.commands(kind, key, way == "script")]
        if way == "transaction":
            return [("MULTI",), *commands, ("EXEC",)]
        program = {
            "commands": commands,
            "protocol": pick((2, 3)),
            "call": pick(("call", "pcall")),
            "fails": self.random.random() < 0.1,
        }
        return [("EVAL", SCRIPT, 1, key, json.dumps(program))]

    def commands(self, kind, key, in_script):
        pick, share = self.random.choice, self.random.random()
        if share < 0.01:  # the value ends, and may begin again
            end = pick(
                (
                    ("DEL", key),
                    ("PEXPIRE", key, -1),
                    ("EXPIREAT", key, 1),
                    ("SET", key, "v", "PXAT", 1),
                    ("GETEX", key, "EXAT", 1),
                    ("SETEX", key, 9000, "v"),
                    ("SET", key, "v", "XX", "GET", "KEEPTTL"),
                )
            )
            return [end, *pick(([], [("DEL", key), *filling(kind, key, LARGE)]))]
        if share < 0.1:
            return [
                pick(
                    (
                        ("EXPIRE", key, 9000),
                        ("PEXPIRE", key, 8_000_000, "GT"),
                        ("PERSIST", key),
                        ("PEXPIREAT", key, 4_000_000_000_000),
                        ("PTTL", key),
                        ("SET", key, "v", "NX", "EX", 9000),
                    )
                )
            ]
        if share < 0.13:
            kind = pick(TYPES)
        number = pick((0.1, -3, 1e15, 2.5e-7, 100_000_000, "now" if in_script else 7))
        name = element(self.random.randrange(LARGE + 20))
        choices = getattr(self, "on_" + kind)(key, name, number, self.random.randrange(4))
        if kind == "stream" and not in_script:
            choices += [
                ("XGROUP", "CREATE", key, "g", 0),
                ("XREADGROUP", "GROUP", "g", "ann", "COUNT", 2, "STREAMS", key, ">"),
            ]
        return [pick(choices)]

    @staticmethod
    def on_string(key, name, number, few):
        return [
            ("APPEND", key, number),
            ("SETRANGE", key, few * 50, number),
            ("GETRANGE", key, 0, 9),
            ("SETBIT", key, few * 999, 1),
            ("BITFIELD", key, "INCRBY", "u8", few, 77),
            ("INCRBYFLOAT", key, number),
            ("SETNX", key, name),
            ("GETEX", key, "EX", 9000),
        ]

    @staticmethod
    def on_list(key, name, number, few):
        return [
            ("RPUSH", key, number, name),
            ("LPUSH", key, name),
            ("LPOP", key, few),
            ("RPOP", key),
            ("LSET", key, few, number),
            ("LINSERT", key, "BEFORE", name, number),
            ("LREM", key, 0, name),
            ("LTRIM", key, few % 2, -1),
            ("LINDEX", key, few),
        ]

    @staticmethod
    def on_set(key, name, number, few):
        return [
            ("SPOP", key),
            ("SPOP", key, few),
            ("SADD", key, number, name),
            ("SADD", key, name),
            ("SREM", key, name),
            ("SRANDMEMBER", key),
        ]

    @staticmethod
    def on_hash(key, name, number, few):
        return [
            ("HSET", key, name, number),
            ("HINCRBYFLOAT", key, name, number),
            ("HDEL", key, name),
            ("HINCRBYFLOAT", key, few, number),
            ("HINCRBY", key, name, number),
            ("HSETNX", key, number, name),
            ("HRANDFIELD", key),
        ]

    @staticmethod
    def on_zset(key, name, number, few):
        return [
            ("ZADD", key, number, name),
            ("ZINCRBY", key, number, name),
            ("ZPOPMIN", key, few),
            ("ZADD", key, "GT", "CH", number, number),
            ("ZREM", key, name),
            ("ZRANDMEMBER", key),
            ("ZREMRANGEBYRANK", key, few, few),
            ("GEOADD", key, few + 0.1, 38.1, name),
        ]

    @staticmethod
    def on_stream(key, name, number, few):
        entry = ("f", name * 30, "n", number)
        return [
            ("XADD", key, "*", *entry),
            ("XADD", key, "NOMKSTREAM", "*", *entry),
            ("XADD", key, "MAXLEN", "~", 12 + few, "LIMIT", 100, "*", *entry),
            ("XADD", key, "MINID", "=", few, "4000000000000-*", *entry),
            ("XTRIM", key, "MAXLEN", "~", 12),
            ("XTRIM", key, "MAXLEN", 14 + few),
            ("XDEL", key, f"4000000000000-{few}"),
            ("XACK", key, "g", f"4000000000000-{few}"),
            ("XAUTOCLAIM", key, "g", "bob", 0, 0, "COUNT", 1, "JUSTID"),
            ("XLEN", key),
        ]
