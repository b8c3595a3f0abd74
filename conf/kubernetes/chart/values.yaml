image: quorate:0.3.0
# 3 or 5. To grow a cluster, set `bootstrap` to false first. To shrink it, run `quorate member remove` first.
replicas: 3
# True creates a new cluster. Set it to false once the cluster runs: members that have lost their
# disks then join the cluster, and never create a second one.
bootstrap: true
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
