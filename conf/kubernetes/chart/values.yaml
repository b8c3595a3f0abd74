# docs/operating/kubernetes.md is the guide. A release has one pool, which is named "main".

# redis or memcached. It cannot change.
protocol: redis
# The mode: none, async, all, quorum or byzantine. "" = all for Redis, and async for memcached.
# An upgrade can change between the first three.
consistency: ""
# With none, async and all. When the number changes, the keys of Redis migrate.
# null = 1 in a new release, and else as many as the release has. Only a number removes a shard.
shards: null
# With async and all: the replicas of each primary, 1 to 3.
replicasPerShard: 1
# With quorum and byzantine: the number of servers. 0 = 3 for quorum, and 4 for byzantine.
quorumServers: 0
# Further keys of [pool.main], as in conf/quorate.toml: {busy_timeout: 2s, compress_prefixes: ["page:"]}.
# probe_interval and probe_timeout reach only the sidecars. For the voters, use `quorate pool set`.
pool: {}

existingServers:
  # If this list is not empty, the chart creates no servers. It is `backends` of the pool:
  # [["redis-0.redis:6379", "redis-1.redis:6379"]] is one shard; with none or quorum, the list is flat.
  backends: []
  user: ""
  # A Secret with the key `password`.
  passwordSecret: ""
  # A Secret with the key `ca.crt`, if the servers speak TLS.
  caSecret: ""

image:
  repository: quorate
  tag: ""  # "" = the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []  # [{name: registry}]
clusterDomain: cluster.local
# The beginning of all objects' names. "" = RELEASE-quorate, or RELEASE if it contains "quorate". It cannot change.
fullnameOverride: ""
# For all objects and pods. A change restarts the pods.
commonLabels: {}

# For all pods. None of them talks to the API server, so they get no token.
serviceAccount:
  create: false
  name: ""  # "" = the release's name with `create`, and else the namespace's default
  annotations: {}

auth:
  # Clients need a password. null = true for Redis, and false for memcached, whose clients often have no login.
  enabled: null
  # A Secret with the key `password`. "" = the chart generates one.
  existingSecret: ""
  # A Secret with the keys `secret`, `server-password` and `mac-key`, each from
  # `--from-literal=KEY=$(openssl rand -base64 32)`, so without a newline. It also needs the keys of sidecar.credentials.
  # Sidecars log in at Redis with `sidecar-password` and `sidecar-user`, a name that begins with "sidecar-".
  # "" = the chart generates them. `mac-key` belongs to the stored data; docs/operating/secrets.md says how the others change.
  existingClusterSecret: ""
  # A Secret with the key `token`, with which the servers' agents drain their servers. "" = the chart generates one.
  existingAgentSecret: ""

# The proxies, and the servers of each shard, are spread over zones and nodes. With DoNotSchedule, a pod
# waits if that is not possible; all nodes then need the label topology.kubernetes.io/zone.
spread:
  zones: ScheduleAnyway
  nodes: ScheduleAnyway

proxies:
  count: 3  # or 5
  workers: 2
  logLevel: info
  electionTimeout: 1s
  # A proxy that stops is unready, and serves for this time.
  shutdownDelaySeconds: 5
  # The pause between two proxies of a rolling update. Keep it above the time for which DNS caches a name.
  minReadySeconds: 35
  # A Secret whose keys become files in /run/secrets/extra, such as encryption keys.
  # Add a key to pool.encrypt_keys in one upgrade, and its pool.encrypt_prefixes in the next.
  extraSecret: ""
  persistence:
    size: 2Gi
    storageClass: ""
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 512Mi}  # max_memory is three quarters of this
  podLabels: {}
  podAnnotations: {}
  priorityClassName: ""
  nodeSelector: {}
  affinity: {}
  tolerations: []
  sidecars: []  # further containers
  extraVolumes: []
  extraVolumeMounts: []  # for the container of quorate

servers:
  redisImage: redis:7.4.7
  memcachedImage: memcached:1.6.38
  # For the data of each server. Redis needs up to twice as much memory while it writes a snapshot.
  maxMemoryMiB: 512
  # Further lines of redis.conf, such as "maxmemory-policy allkeys-lru".
  redisConfig: ""
  memcachedArgs: []
  # A server that has the last copy of some keys waits nearly so long for another copy.
  terminationGracePeriodSeconds: 600
  minReadySeconds: 5
  # Redis keeps an append-only file on a volume. These three values cannot change.
  persistence:
    enabled: true
    size: 4Gi
    storageClass: ""
  resources:
    requests: {cpu: 100m, memory: 768Mi}
    limits: {memory: 1280Mi}
  podLabels: {}
  podAnnotations: {}
  priorityClassName: ""
  nodeSelector: {}
  affinity: {}
  tolerations: []
  sidecars: []  # further containers, such as an exporter
  extraVolumes: []
  extraVolumeMounts: []  # for the container of the server

# For the container beside each server, the Job of an upgrade, and `helm test`.
agent:
  resources:
    requests: {cpu: 20m, memory: 64Mi}
    limits: {memory: 256Mi}

upgrade:
  # Accepts changes that lose keys, such as the restart of servers that keep no copy.
  allowKeyLoss: false
  # Accepts the end of an encryption.
  allowPlaintext: false
  # Accepts that the pool then refuses commands which applications send.
  allowRefusals: false
  # How long commands may wait at the end of a migration. 0 = 500; at most half of the pool's busy_timeout.
  maxPauseMilliseconds: 0
  # The Job that runs before the pods change. Without it, the keys of servers that leave do not migrate.
  preUpgradeHook: true
  deadlineSeconds: 21600
  # Pods of servers may still run release 0.3.0, so the cluster version stays at 3. null = the chart looks at the pods.
  # Argo CD and `helm template` cannot do that. There null is true, so set false when no such pod is left.
  hasOldAgents: null

# docs/operating/backup.md is the guide. Set either existingClaim or rclone.path.
backup:
  # Creates the CronJob. The Job that restores needs only the store.
  enabled: false
  schedule: "0 3 * * *"
  timeZone: ""  # such as Europe/Berlin; "" = that of the control plane
  # The number of backups that stay. 0 = all.
  keep: 7
  # QuorateBackupOld fires above this age. It needs metrics.prometheusRule and kube-state-metrics.
  maxAgeHours: 26
  # A PersistentVolumeClaim that you have created, so that it outlives the release.
  existingClaim: ""
  rclone:
    path: ""  # REMOTE:BUCKET/FOLDER, without parameters such as ,key=value
    # A Secret with the key `rclone.conf`, which defines REMOTE. Its keys become files in /run/secrets/rclone.
    configSecret: ""
    # The image needs cp, a static /usr/local/bin/rclone, and /etc/ssl/certs/ca-certificates.crt.
    image: rclone/rclone:1.73.3
  # Further options of the backup: --allow-shrinking, --allow-plaintext, --retry-for=2m.
  args: []
  # The other values also hold for the Job that restores.
  # With pool.users: the user, and a Secret with the key `password`.
  user: ""
  passwordSecret: ""
  env: []  # such as [{name: RCLONE_CA_CERT, value: /run/secrets/rclone/ca.crt}]
  deadlineSeconds: 21600
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}  # one key may take a quarter of this
  podLabels: {}
  podAnnotations: {}

# No upgrade restores. Only this does: kubectl create job restore --from=cronjob/NAME-restore
restore:
  file: ""  # "" = the Job lists the backups, and fails
  args: []  # options of `quorate restore`, such as [--replace]

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}

service:
  type: ClusterIP  # NodePort or LoadBalancer for clients outside Kubernetes
  port: 0  # 0 = 6379 for Redis, and 11211 for memcached
  nodePort: 0  # 0 = Kubernetes chooses one
  # Only these networks reach a LoadBalancer, and the NetworkPolicy allows them: [10.20.0.0/16]
  loadBalancerSourceRanges: []
  # Local keeps the client's address, which the NetworkPolicy checks. With Cluster, that is a node's address.
  externalTrafficPolicy: ""  # "" = Local with loadBalancerSourceRanges, and else Cluster
  sentinel: false  # port 26379 answers as a Sentinel, for clients inside Kubernetes
  annotations: {}

podDisruptionBudget:
  enabled: true

# Each list has the `from` entries of a NetworkPolicy. The pods of the release are always allowed.
networkPolicy:
  enabled: true
  clients:
    - podSelector: {}  # all pods of this namespace
  # These may read the admin port, with /metrics.
  monitoring:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}

# TLS for clients, between the proxies, and to the chart's servers. `enabled` cannot change.
tls:
  enabled: false
  # Clients must show a certificate: none, optional or required.
  clients: none
  certManager:
    # With false, you create the three Secrets that the guide names.
    enabled: true
    # The issuer must fill `ca.crt`. {} = a new CA for this release.
    issuerRef: {}
    # Further names of the Service.
    dnsNames: []

# For the observers of conf/kubernetes/sidecar.yaml.
sidecar:
  # The output of `quorate member voter-key`, with which they verify the voters.
  voterKey: ""
  # One name for each application, so that you can expel it alone. The secret of `shop` is the key `observer.shop` of the
  # cluster's Secret. The name `observer_secret` stands for the key `observer-secret` of release 0.3.0.
  # null = [application], and observer_secret too if that key exists. With auth.existingClusterSecret, only the latter.
  credentials: null

# Both need the Prometheus Operator.
metrics:
  serviceMonitor:
    enabled: false
    interval: 15s
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}
