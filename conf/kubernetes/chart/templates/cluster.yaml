{{- $name := .Release.Name }}
{{- $members := list }}
{{- range until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" $name . }}
{{- $address := printf "%s.%s-peers:7400" $pod $name }}
{{- $members = append $members (printf "%s=%s" $pod $address) }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
data:
  quorate.toml: |
    workers = {{ .Values.workers }}

    [admin]
    listen = "0.0.0.0:9180"

    [cluster]
    name = "{{ $name }}"
    member = "${env:POD}"
    listen = "0.0.0.0:7400"
    advertise = "${env:POD}.{{ $name }}-peers:7400"
    data_dir = "/var/lib/quorate/member"
    secret = "${file:/run/secrets/quorate/secret}"
    bootstrap = {{ toJson $members }}
{{ .Values.pools | trim | nindent 4 }}
---
# The members find each other by these names, also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: {{ $name }}}
  ports:
    - {name: peer, port: 7400}
    - {name: admin, port: 9180}
---
# Clients connect here.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  selector: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: {{ $name }}}
  ports:
    {{- range $pool, $port := .Values.ports }}
    - {name: {{ $pool }}, port: {{ $port }}}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: {{ $name }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel  # no member is ready without a majority
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: {{ $name }}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: {{ $name }}}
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
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: quorate, app.kubernetes.io/instance: {{ $name }}}
        {{- end }}
      containers:
        - name: quorate
          image: {{ .Values.image }}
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
            {{- toYaml .Values.resources | nindent 12 }}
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
          configMap: {name: {{ $name }}}
        - name: secret
          secret: {secretName: {{ .Values.secretName }}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: {{ .Values.storage }}}
