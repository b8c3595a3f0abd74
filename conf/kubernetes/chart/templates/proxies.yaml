{{- $name := include "quorate.name" . }}
{{- /* The StatefulSet deletes no volume, because it would also do that after `kubectl scale --replicas=0`. */}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int }}
{{- range untilStep $running (ge $running 3 | ternary .Values.proxies.count 0 | int) 1 }}
{{- $claim := printf "data-%s-%d" $name . }}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim }}
{{- fail (printf "a removed proxy can return only with an empty volume: kubectl delete pvc %s -n %s" $claim $.Release.Namespace) }}
{{- end }}
{{- end }}
{{- $selector := include "quorate.selector" (list . "proxy") -}}
apiVersion: v1
kind: ConfigMap
{{ include "quorate.metadata" (list . "" "proxy") }}
data:
  proxy.toml: |
    {{- include "quorate.config" (list . "proxy") | nindent 4 }}
  quorate.toml: |
    # Only the pods of release 0.3.0 read this file.
    {{- include "quorate.config" (list . "old-proxy") | nindent 4 }}
---
# A proxy reads these empty files while the cluster's Secret has no such key.
apiVersion: v1
kind: ConfigMap
{{ include "quorate.metadata" (list . "-defaults" "proxy") }}
data:
  second-secret: ""
  {{- range without (include "quorate.credentials" . | fromJsonArray) "observer_secret" }}
  second-observer.{{ . }}: ""
  {{- end }}
---
# conf/kubernetes/sidecar.yaml mounts this file.
apiVersion: v1
kind: ConfigMap
{{ include "quorate.metadata" (list . "-sidecar" "sidecar") }}
data:
  sidecar.toml: |
    {{- include "quorate.config" (list . "sidecar") | nindent 4 }}
  quorate.toml: |
    # Only the pods from sidecar.yaml of release 0.3.0 read this file.
    {{- include "quorate.config" (list . "old-sidecar") | nindent 4 }}
---
# Clients connect here.
apiVersion: v1
kind: Service
{{ include "quorate.metadata" (list . "" "proxy") }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- with .Values.service.externalTrafficPolicy | default (empty .Values.service.loadBalancerSourceRanges | ternary "" "Local") }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - {name: tcp-client, port: {{ include "quorate.servicePort" . }}, targetPort: client{{ with .Values.service.nodePort }}, nodePort: {{ . }}{{ end }}}
    {{- if .Values.service.sentinel }}
    - {name: tcp-sentinel, port: 26379}
    {{- end }}
---
# The members find each other by these names, also before they are ready.
apiVersion: v1
kind: Service
{{ include "quorate.metadata" (list . "-peers" "peers") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - {name: peer, port: 7400}
    - {name: admin, port: 9180}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "quorate.metadata" (list . "" "proxy") }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.proxies.count }}
  podManagementPolicy: Parallel  # the first start needs all members
  minReadySeconds: {{ .Values.proxies.minReadySeconds }}
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "quorate.labels" (list . $selector .Values.proxies.podLabels) | nindent 8 }}
      annotations:
        {{- merge (dict "checksum/config" (regexReplaceAll "\nobserver_secret = .*" (include "quorate.processConfig" (list . "proxy")) "" | sha256sum)) .Values.proxies.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "quorate.podSettings" (list . .Values.proxies) | nindent 6 }}
      {{- include "quorate.spread" (list . $selector) | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.proxies.shutdownDelaySeconds 40 }}  # drain_timeout is 30 s
      containers:
        - name: quorate
          {{- include "quorate.container" (list . "" .Values.proxies.resources) | nindent 10 }}
          args: [run, --config, /etc/quorate/quorate.toml, --watch]
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          ports:
            - {name: client, containerPort: {{ include "quorate.port" . }}}
            - {name: peer, containerPort: 7400}
            - {name: admin, containerPort: 9180}
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            {{- if semverCompare "<1.34.0-0" .Capabilities.KubeVersion.Version }}
            initialDelaySeconds: {{ .Values.proxies.minReadySeconds }}  # these versions ignore minReadySeconds with Parallel
            {{- end }}
            periodSeconds: 2
            timeoutSeconds: 2
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            timeoutSeconds: 5
            failureThreshold: 6
          volumeMounts:
            {{- include "quorate.proxyMounts" . | nindent 12 }}
            - {name: cluster-secret, mountPath: /run/secrets/cluster, readOnly: true}
            - {name: data, mountPath: /var/lib/quorate}
            - {name: scratch, mountPath: /var/tmp}
            {{- include "quorate.items" .Values.proxies.extraVolumeMounts | nindent 12 }}
        {{- include "quorate.items" .Values.proxies.sidecars | nindent 8 }}
      volumes:
        # For `quorate restore -`, which must not fill the volume of the Raft log.
        - {name: scratch, emptyDir: {}}
        # All keys are mounted, so a new credential or a second secret restarts no pod. The last source of a file wins.
        - name: cluster-secret
          projected:
            defaultMode: 288  # 0440
            sources:
              - configMap: {name: {{ $name }}-defaults}
              - secret: {name: {{ include "quorate.clusterSecret" . }}}
        {{- include "quorate.proxyVolumes" (list . "proxy") | nindent 8 }}
        {{- include "quorate.items" .Values.proxies.extraVolumes | nindent 8 }}
  {{- include "quorate.volumeClaim" .Values.proxies.persistence | nindent 2 }}
{{- include "quorate.disruptionBudget" (list . "" "proxy" $selector) }}
