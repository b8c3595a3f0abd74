"""counting_redis_py.py 2|3 master|replica|cluster ADDRESS…: see counting_clients.py."""
import os
import sys
import time

import redis

protocol, role, *addresses = sys.argv[1:]
nodes = [(one.split(":")[0], int(one.split(":")[1])) for one in addresses]
options = {"password": os.environ["PASSWORD"], **({"protocol": 3} if protocol == "3" else {})}
if role == "cluster":
    client = redis.RedisCluster(*nodes[0], **options)
else:
    sentinel = redis.Sentinel(nodes, sentinel_kwargs={"password": os.environ.get("SENTINEL_PASSWORD")})
    client = (sentinel.master_for if role == "master" else sentinel.slave_for)("mymaster", **options)
while True:
    try:
        print("ok", client.get("k") if role == "replica" else client.incr(f"n{os.getpid()}"), flush=True)
    except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
        print("error", repr(error), flush=True)
    time.sleep(0.02)
