{{- if not .Values.existingServers.backends }}
{{- $name := include "quorate.name" . }}
{{- $isRedis := eq .Values.protocol "redis" }}
{{- $hasVolumes := and $isRedis .Values.servers.persistence.enabled }}
{{- if or $isRedis (include "quorate.hasOldAgents" .) }}
apiVersion: v1
kind: ConfigMap
{{ include "quorate.metadata" (list . "-servers" "server") }}
data:
  {{- if $isRedis }}
  redis.conf: |
    {{- /* This is busy-reply-threshold, by the name that Redis 6.2 knows, too. It is not worth a restart, so no checksum has it. */}}
    {{- if and (eq (include "quorate.consistency" .) "all") (not (hasKey .Values.pool "busy_timeout")) }}
    lua-time-limit 2500
    {{- end }}
    {{- include "quorate.redisConfig" . | nindent 4 }}
  {{- end }}
  {{- if include "quorate.hasOldAgents" . }}
  agent.toml: |
    {{- include "quorate.oldAgentConfig" . | nindent 4 }}
  {{- end }}
{{- end }}
---
# A server is ready only after the proxies have reached it by this name.
apiVersion: v1
kind: Service
{{ include "quorate.metadata" (list . "-servers" "server") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "quorate.selector" (list . "server") | nindent 4 }}
  ports:
    - {name: tcp-server, port: {{ include "quorate.port" . }}}
{{- range $set := include "quorate.serverSets" . | fromYamlArray }}
{{- $suffix := trimPrefix $name $set.name }}
{{- $selector := printf "%s\nquorate/statefulset: %s" (include "quorate.selector" (list $ "server")) $set.name }}
{{- $pod := include "quorate.serverPod" (list $ $selector) }}
{{- $checksum := fromYaml $pod | toJson | sha256sum }}
{{- with lookup "apps/v1" "StatefulSet" $.Release.Namespace $set.name }}
{{- if ne $hasVolumes (not (empty .spec.volumeClaimTemplates)) }}
{{- fail "protocol and servers.persistence.enabled cannot change" }}
{{- end }}
{{- /* A replica that has left may have taken writes since, so a join does not delete its keys. */}}
{{- if and (gt (int .spec.replicas) 0) (has (include "quorate.consistency" $) (list "async" "all")) }}
{{- $claims := list }}
{{- range untilStep (int .spec.replicas) (int $set.size) 1 }}
{{- $claim := printf "data-%s-%d" $set.name . }}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim }}{{ $claims = append $claims $claim }}{{ end }}
{{- end }}
{{- with $claims }}
{{- fail (printf "a removed replica can return only with an empty volume: kubectl delete pvc %s -n %s" (join " " .) $.Release.Namespace) }}
{{- end }}
{{- end }}
{{- $keepsKeys := or $hasVolumes (and $isRedis (gt (min .spec.replicas $set.size) 1)) }}
{{- if not (or $keepsKeys $.Values.upgrade.allowKeyLoss (eq $checksum (get .metadata.annotations "checksum/pod"))) }}
{{- fail (printf "this upgrade restarts the servers of %s, which then lose keys; upgrade.allowKeyLoss does it anyway" $set.name) }}
{{- end }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "quorate.metadata" (list $ $suffix "server") }}
  annotations:
    checksum/pod: {{ quote $checksum }}
spec:
  serviceName: {{ $name }}-servers
  replicas: {{ $set.size }}
  podManagementPolicy: Parallel  # any pod may be the primary, without which no other is ready
  minReadySeconds: {{ $.Values.servers.minReadySeconds }}
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    {{- $pod | nindent 4 }}
  {{- if $hasVolumes }}
  {{- include "quorate.volumeClaim" $.Values.servers.persistence | nindent 2 }}
  {{- end }}
{{- include "quorate.disruptionBudget" (list $ $suffix "server" $selector) }}
{{- end }}
{{- end }}
