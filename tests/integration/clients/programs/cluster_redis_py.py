"""redis-py's cluster client with default settings: cluster_redis_py.py HOST PORT. For each line of
its input it writes and reads 400 keys, and prints "ok" or the error."""
import sys

import redis

client = redis.RedisCluster(sys.argv[1], int(sys.argv[2]))
keys = [f"{redis.__version__}:{i}" for i in range(400)]
for line in sys.stdin.buffer:
    try:
        for key in keys[:100]:
            client.set(key, line)
        pipeline = client.pipeline()
        for key in keys:
            pipeline.set(key, line).get(key)
        print("ok" if pipeline.execute()[1::2] == [line] * len(keys) else "wrong values", flush=True)
    except (redis.RedisError, redis.exceptions.RedisClusterException) as error:
        print(repr(error), flush=True)
