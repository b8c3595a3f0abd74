"""What record_release.py records, and releases_test.py reads again."""

import json

READS = [
    ("GET", "string"),
    ("GET", "number"),
    ("GET", "deleted"),
    ("PEXPIRETIME", "expiring"),
    ("HGETALL", "hash"),
    ("LRANGE", "list", "0", "-1"),
    ("SMEMBERS", "set"),
    ("ZRANGE", "sorted", "0", "-1", "WITHSCORES"),
    ("XRANGE", "stream", "-", "+"),
    ("GET", "scripted"),
    ("GET", "queued"),
    ("MGET", "first", "second"),
]


MIGRATING_KEYS = [f"key:{number}" for number in range(300)]


def pool_status(member, name):
    return next(one for one in member.proxy.status()["pools"] if one["name"] == name)


def read_values(client, reads=READS):
    return [repr(client.ask(*words)) for words in reads]


def placement(member):
    """Returns the parts of the pool "cache" that do not depend on the health of its servers."""
    (pool,) = [one for one in json.loads(member.get("/api/v1/ring")[1])["pools"] if one["name"] == "cache"]
    return {
        "hash": pool["hash"],
        "distribution": pool["distribution"],
        "points": pool["points"],
        "backends": {one["name"]: [one["address"], one["weight"]] for one in pool["members"]},
    }
