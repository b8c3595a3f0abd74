image: quorate:0.3.0
# 3 or 5. New pods join by themselves. To shrink a cluster, run `quorate member remove` first.
replicas: 3
# The Secret whose key `secret` authenticates the members. Its other keys become files in /run/secrets/quorate.
secretName: quorate
storage: 1Gi
resources:
  requests: {cpu: 500m, memory: 512Mi}
  limits: {memory: 512Mi}  # max_memory is three quarters of this
workers: 2
# The ports of the Service: one for each `listen` in `pools`.
ports:
  cache: 6380
pools: |
  [pool.cache]
  protocol = "redis"
  listen = "0.0.0.0:6380"
  backends = ["redis-0.redis:6379", "redis-1.redis:6379", "redis-2.redis:6379"]
