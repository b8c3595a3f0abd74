# quorate beside an application, which connects to 127.0.0.1:6380. Needs Kubernetes 1.29: as a native
# sidecar, the proxy is ready before the application starts, and stops after the application.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-sidecar
data:
  quorate.toml: |
    workers = 1
    drain_timeout = "5s"

    # The kubelet and Prometheus read this port. Changes need the token inside the container.
    [admin]
    listen = "0.0.0.0:9180"

    [pool.cache]
    protocol = "redis"
    listen = "127.0.0.1:6380"
    backends = ["redis-0.redis:6379", "redis-1.redis:6379", "redis-2.redis:6379"]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: application
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: application}
  template:
    metadata:
      labels: {app.kubernetes.io/name: application}
    spec:
      initContainers:
        - name: quorate
          image: quorate:0.3.0
          restartPolicy: Always
          ports:
            - {name: quorate-admin, containerPort: 9180}
          startupProbe:
            httpGet: {path: /readyz, port: 9180}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /livez, port: 9180}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 128Mi}  # max_memory is three quarters of this
          securityContext:
            runAsNonRoot: true
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: quorate, mountPath: /etc/quorate, readOnly: true}
      containers:
        - name: application
          image: your-application
          env:
            - {name: REDIS_URL, value: "redis://127.0.0.1:6380"}
      volumes:
        - name: quorate
          configMap: {name: quorate-sidecar}
