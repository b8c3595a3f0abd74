# Three proxies in front of your own servers, without Helm; for Kubernetes 1.30. They need a secret:
#   kubectl create secret generic quorate --from-literal=secret="$(openssl rand -hex 32)"
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: quorate}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate
data:
  quorate.toml: |
    workers = 2

    [admin]
    listen = "0.0.0.0:9180"

    [cluster]
    name = "quorate"
    member = "${env:POD}"
    listen = "0.0.0.0:7400"
    advertise = "${env:POD}.quorate-peers:7400"
    data_dir = "/var/lib/quorate/member"
    secret = "${file:/run/secrets/quorate/secret}"
    bootstrap = ["quorate-0=quorate-0.quorate-peers:7400","quorate-1=quorate-1.quorate-peers:7400","quorate-2=quorate-2.quorate-peers:7400"]

    [pool.cache]
    protocol = "redis"
    listen = "0.0.0.0:6380"
    backends = ["redis-0.redis:6379", "redis-1.redis:6379", "redis-2.redis:6379"]
---
# The members find each other by these names, also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: quorate-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: quorate}
  ports:
    - {name: peer, port: 7400}
    - {name: admin, port: 9180}
---
# Clients connect here.
apiVersion: v1
kind: Service
metadata:
  name: quorate
spec:
  selector: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: quorate}
  ports:
    - {name: cache, port: 6380}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
spec:
  serviceName: quorate-peers
  replicas: 3
  podManagementPolicy: Parallel  # no member is ready without a majority
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: quorate}
  template:
    metadata:
      labels: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: quorate}
    spec:
      terminationGracePeriodSeconds: 45  # longer than preStop and drain_timeout together
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: quorate}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: quorate}
      containers:
        - name: quorate
          image: quorate:0.4.0
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          ports:
            - {name: peer, containerPort: 7400}
            - {name: admin, containerPort: 9180}
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            preStop: {sleep: {seconds: 5}}  # the Service stops sending new clients meanwhile
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 500m
              memory: 512Mi
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/quorate, readOnly: true}
            - {name: secret, mountPath: /run/secrets/quorate, readOnly: true}
            - {name: data, mountPath: /var/lib/quorate}
      volumes:
        - name: config
          configMap: {name: quorate}
        - name: secret
          secret: {secretName: quorate}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
