# quorate beside an application, which connects to 127.0.0.1:6380 without a password. The proxy joins the
# cluster of `helm install quorate` in this namespace as an observer: it follows each failover, and can
# change nothing. The chart keeps its file in the ConfigMap quorate-sidecar.
# Needs Kubernetes 1.29: a native sidecar is ready before the application starts, and stops after it.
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
      labels:
        app.kubernetes.io/name: application
        quorate/sidecar-of: quorate  # the chart's NetworkPolicies let this pod reach the voters and the servers
    spec:
      initContainers:
        - name: quorate
          image: quorate:0.4.0
          args: [run, --config, /etc/quorate/quorate.toml, --watch]
          restartPolicy: Always
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: XDG_RUNTIME_DIR, value: /run/quorate-token}  # the application can read the default, /dev/shm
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
            - {name: quorate-token, mountPath: /run/quorate-token}
            - {name: quorate, mountPath: /etc/quorate, readOnly: true}
            - {name: quorate-secrets, mountPath: /run/secrets/quorate, readOnly: true}
            - {name: quorate-tls, mountPath: /run/secrets/tls, readOnly: true}
      containers:
        - name: application
          image: your-application
          env:
            - {name: REDIS_URL, value: "redis://127.0.0.1:6380"}
      volumes:
        - {name: quorate-token, emptyDir: {}}
        - name: quorate
          configMap: {name: quorate-sidecar, items: [{key: sidecar.toml, path: quorate.toml}]}
        - name: quorate-secrets
          secret:
            secretName: quorate-cluster
            items:  # not `secret`, which would let this pod change the cluster
              - {key: observer.application, path: observer-secret}  # a name of sidecar.credentials
              - {key: sidecar-user, path: sidecar-user}
              - {key: sidecar-password, path: sidecar-password}
              # - {key: mac-key, path: mac-key}  # only for the mode byzantine
        - name: quorate-tls
          secret: {secretName: quorate-sidecar-tls, optional: true}
