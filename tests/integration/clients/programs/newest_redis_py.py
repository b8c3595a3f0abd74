"""Runs the newer calls of redis-py against HOST PORT with RESP version PROTOCOL, and prints the result
of each call on a line. newest_redis_py_test.py compares the lines of a server and of a proxy."""

import sys
import time

import redis
from redis.cache import CacheConfig

host, port, protocol = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
client = redis.Redis(host, port, db=2, protocol=protocol, client_name="app", single_connection_client=True)


def transaction():
    return client.pipeline().zrank("z", "b", withscore=True).hexpire("h", 100, "f").get("a").execute()


def own_connection():
    line = client.client_info()
    return [line[name] for name in ("name", "db", "flags", "resp", "lib-name", "lib-ver")]


def sharded_message():
    with client.pubsub(ignore_subscribe_messages=False) as listener:
        listener.ssubscribe("news")
        return listener.get_message(timeout=30), client.spublish("news", "x"), listener.get_message(timeout=30)


def cached_read():
    """The library caches only in RESP3, and only if HELLO names Redis 7.4 or newer."""
    with redis.Redis(host, port, db=2, protocol=3, cache_config=CacheConfig()) as caching:
        seen = [caching.get("a"), caching.get_cache().size, client.set("a", "changed")]
        deadline = time.monotonic() + 30
        while caching.get("a") != b"changed":
            assert time.monotonic() < deadline, "the cache was not invalidated"
        return seen


CALLS = [
    client.flushall,
    lambda: client.client_no_touch("ON"),
    own_connection,
    lambda: client.client_kill_filter(maxage=1000),
    lambda: client.msetex({"a": "1", "b": "2"}, ex=100),
    lambda: client.set("a", "3"),
    lambda: client.set("a", "4", ifeq="3"),
    lambda: client.digest("a"),
    lambda: client.delex("b", ifeq="2"),
    lambda: client.bitop("DIFF", "c", "a", "b"),
    lambda: client.zadd("z", {"a": 1, "b": 2.5}),
    lambda: client.zrevrank("z", "a", withscore=True),
    lambda: client.hsetex("h", "f", "v", ex=100),
    lambda: client.hgetex("h", "f", persist=True),
    lambda: client.hscan("h", no_values=True),
    transaction,
    lambda: client.hgetdel("h", "f"),
    lambda: client.xadd("s", {"f": "v"}, id="1-1", maxlen=10, ref_policy="KEEPREF"),
    lambda: client.xgroup_create("s", "g", 0, mkstream=True),
    lambda: client.xreadgroup("g", "c", {"s": ">"}, block=1, claim_min_idle_time=100_000),
    lambda: client.xackdel("s", "g", "1-1"),
    lambda: client.xdelex("s", "1-1"),
    lambda: client.xcfgset("s", idmp_duration=100),
    lambda: client.xadd("s", {"f": "v"}, idmp=("producer", b"1")) is not None,
    lambda: client.vset().vadd("v", [1.0, 0.0], "e"),
    lambda: client.vset().vsim("v", [1.0, 0.0], with_scores=True),
    lambda: client.waitaof(0, 0, 1),
    sharded_message,
    cached_read,
]

print(redis.__version__)
for call in CALLS:
    try:
        print(call())
    except redis.RedisError as error:
        print("refused:", error)
