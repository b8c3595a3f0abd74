"""Writes values of every type, and reads them back in a form that does not depend on the release of Redis."""

from harness.resp import Resp

NUMBERS = [0, 127, 128, -1, -4096, 4096, -(2**15), 2**15, -(2**23), 2**23, -(2**31), 2**31, -(2**63)]
WRITES = [
    ("SET", "string", b"\0\xff" * 100_000),
    ("PFADD", "hll", "a", "b"),
    ("RPUSH", "list", "a", "", *NUMBERS),
    ("SADD", "set", "a", "", b"\xff\0", "x" * 64, "007", *NUMBERS),
    ("SADD", "integers", *NUMBERS),
    ("SADD", "wide set", *[f"m{i}" for i in range(200)]),
    ("HSET", "hash", "a", 1, "b", ""),
    ("HSET", "wide hash", "a", "x" * 1000),
    ("ZADD", "zset", 0.1, "a", "inf", "b", -1e300, "c"),
    ("ZADD", "wide zset", 1 / 3, "x" * 1000),
    ("RPUSH", "large list", *[f"{i:01000}" for i in range(1000)]),
    ("SADD", "large set", *[f"{i:01000}" for i in range(1000)]),
    *[("XADD", "stream", f"{2**40 + i}-{i}", "f", "v" * 1000) for i in range(10)],
    ("XGROUP", "CREATE", "stream", "group", 0),
    ("XGROUP", "CREATE", "stream", 70000, "$"),
    ("XGROUP", "CREATECONSUMER", "stream", "group", "idle" * 20),
    ("XREADGROUP", "GROUP", "group", "ann", "COUNT", 3, "STREAMS", "stream", ">"),
    ("XCLAIM", "stream", "group", 7, 0, f"{2**40}-0"),
    ("XDEL", "stream", f"{2**40 + 1}-1"),  # the entry stays pending
    ("XGROUP", "CREATE", "empty stream", "group", "$", "MKSTREAM"),
    *[("PEXPIREAT", key, 4_000_000_000_000) for key in ("set", "stream", "large list")],
]
KEYS = {words[2 if words[0] == "XGROUP" else 1] for words in WRITES if words[0] != "XREADGROUP"}


def fields(flat):
    return dict(zip(flat[::2], flat[1::2]))


def stream_of(client, key):
    """Returns the XINFO fields of a stream that every Redis version reports."""
    info = fields(client.ask("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    groups = [
        (
            group[b"name"],
            group[b"last-delivered-id"],
            group[b"entries-read"],
            group[b"pending"],
            [(one[b"name"], one[b"seen-time"], one[b"pending"]) for one in map(fields, group[b"consumers"])],
        )
        for group in map(fields, info[b"groups"])
    ]
    return groups, [
        info[name] for name in (b"entries", b"last-generated-id", b"entries-added", b"max-deleted-entry-id")
    ]


def values_at(server, keys=KEYS):
    """Returns {key: (type and expiry in its meta, value)} for `keys`, read directly from `server`."""
    with Resp(server.address) as client:
        readers = {
            b"none": lambda key: None,
            b"string": lambda key: client.ask("GET", key),
            b"list": lambda key: client.ask("LRANGE", key, 0, -1),
            b"set": lambda key: set(client.ask("SMEMBERS", key)),
            b"hash": lambda key: fields(client.ask("HGETALL", key)),
            b"zset": lambda key: {
                member: float(score) for member, score in fields(client.ask("ZRANGE", key, 0, -1, "WITHSCORES")).items()
            },
            b"stream": lambda key: stream_of(client, key),
        }
        return {
            key: (
                (client.ask("GET", "~q:m:" + key) or b"").split(b"|")[1:3],
                readers[bytes(client.ask("TYPE", key))](key),
            )
            for key in keys
        }
