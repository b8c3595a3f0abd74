{{/* The pod of a server. It is the same for none, async and all, so a change of the mode restarts no server. */}}

{{/* The last line of a setting wins. */}}
{{- define "quorate.redisConfig" -}}
save ""
maxmemory-policy noeviction
{{ .Values.servers.redisConfig | trim }}
maxmemory {{ int .Values.servers.maxMemoryMiB }}mb
dir /data
appendonly {{ .Values.servers.persistence.enabled | ternary "yes" "no" }}
unixsocket /run/server/redis.sock
{{- if .Values.tls.enabled }}
port 0
tls-port 6379
tls-replication yes
tls-cert-file /run/secrets/tls/tls.crt
tls-key-file /run/secrets/tls/tls.key
tls-ca-cert-file /run/secrets/tls/ca.crt
{{- end }}
{{- end }}

{{/* The rules of the ACL line in docs/operating/secrets.md. */}}
{{- define "quorate.sidecarRules" -}}
~* &* +@all -@admin -migrate +client|id +client|tracking +client|caching +client|unblock
{{- end }}

{{/* Takes (list $ SELECTOR). */}}
{{- define "quorate.serverPod" -}}
{{- $selector := last . }}
{{- with first . }}
{{- $name := include "quorate.name" . }}
{{- $servers := .Values.servers }}
{{- $isRedis := eq .Values.protocol "redis" }}
{{- /* The servers of a quorum pool are not drained, so their pods get no token. */}}
{{- $drains := include "quorate.agentSecret" . }}
{{- $secret := include "quorate.clusterSecret" . -}}
metadata:
  labels:
    {{- include "quorate.labels" (list . $selector $servers.podLabels) | nindent 4 }}
  annotations:
    {{- merge (dict "checksum/config" (include "quorate.redisConfig" . | sha256sum)) $servers.podAnnotations | toYaml | nindent 4 }}
spec:
  {{- include "quorate.podSettings" (list . $servers) | nindent 2 }}
  {{- include "quorate.spread" (list . $selector) | nindent 2 }}
  terminationGracePeriodSeconds: {{ $servers.terminationGracePeriodSeconds }}
  # The server is a native sidecar, so the kubelet stops it only when the agent has ended.
  initContainers:
    - name: {{ .Values.protocol }}
      restartPolicy: Always
      {{- include "quorate.container" (list . ($isRedis | ternary $servers.redisImage $servers.memcachedImage) $servers.resources) | nindent 6 }}
      {{- if $isRedis }}
      command: [redis-server, /etc/quorate/redis.conf, --requirepass, $(PASSWORD)]
      env:
        - name: PASSWORD
          valueFrom: {secretKeyRef: {name: {{ $secret }}, key: server-password}}
      {{- else }}
      command:
        - memcached
        - --memory-limit={{ int $servers.maxMemoryMiB }}
        {{- if .Values.tls.enabled }}
        - --enable-ssl
        - --listen=0.0.0.0:11211,notls:127.0.0.1:11212
        - --extended=ssl_chain_cert=/run/secrets/tls/tls.crt,ssl_key=/run/secrets/tls/tls.key,ssl_ca_cert=/run/secrets/tls/ca.crt,ssl_verify_mode=2
        {{- end }}
        {{- range $servers.memcachedArgs }}
        - {{ quote . }}
        {{- end }}
      {{- end }}
      ports:
        - {name: server, containerPort: {{ include "quorate.port" . }}}
      livenessProbe:
        {{- if $isRedis }}
        exec: {command: [redis-cli, -s, /run/server/redis.sock, ping]}  # any reply will do
        {{- else }}
        tcpSocket: {port: 11211}
        {{- end }}
        timeoutSeconds: 10
        failureThreshold: 12
      volumeMounts:
        {{- if $isRedis }}
        - {name: config, mountPath: /etc/quorate, readOnly: true}
        {{- end }}
        - {name: socket, mountPath: /run/server}
        - {name: data, mountPath: /data}
        {{- if .Values.tls.enabled }}
        - {name: tls, mountPath: /run/secrets/tls, readOnly: true}
        {{- end }}
        {{- include "quorate.items" $servers.extraVolumeMounts | nindent 8 }}
  containers:
    - name: agent
      {{- include "quorate.container" (list . "" .Values.agent.resources) | nindent 6 }}
      args:
        - kubernetes
        - agent
        - $(QUORATE_SERVER)
        - --timeout-seconds={{ sub $servers.terminationGracePeriodSeconds 30 }}
        {{- if .Values.tls.enabled }}
        - --server-certificate=/run/secrets/tls/tls.crt
        {{- end }}
        {{- if $isRedis }}
        - --redis=unix:/run/server/redis.sock
        - --logins=/run/secrets/logins
        - {{ print "--sidecar-rules=" (include "quorate.sidecarRules" .) | quote }}
        {{- if $drains }}
        - --redis-config=/etc/quorate/redis.conf
        {{- end }}
        {{- else if .Values.tls.enabled }}
        - --memcached=127.0.0.1:11212
        {{- end }}
      env:
        - name: POD
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        {{- if $drains }}
        - {name: QUORATE_TOKEN_FILE, value: /run/secrets/quorate/agent-token}
        {{- end }}
        - name: QUORATE_SERVER
          value: {{ include "quorate.serverAddress" (list . "$(POD)") }}
        - name: QUORATE_ADMIN
          value: {{ include "quorate.proxyAddresses" (list . 3 9180) }}
      readinessProbe:
        exec:
          command: [/usr/bin/quorate, kubernetes, ready{{ if $isRedis }}, "--redis=unix:/run/server/redis.sock", --logins=/run/secrets/logins{{ end }}]
        periodSeconds: 5
        timeoutSeconds: 10
        failureThreshold: 1
      volumeMounts:
        {{- if $isRedis }}
        - {name: logins, mountPath: /run/secrets/logins, readOnly: true}
        {{- end }}
        - {name: socket, mountPath: /run/server}
        {{- if and $drains $isRedis }}
        - {name: config, mountPath: /etc/quorate, readOnly: true}
        {{- end }}
        {{- if $drains }}
        - {name: token, mountPath: /run/secrets/quorate, readOnly: true}
        {{- end }}
        {{- if .Values.tls.enabled }}
        - {name: tls, mountPath: /run/secrets/tls, readOnly: true}
        {{- end }}
    {{- include "quorate.items" $servers.sidecars | nindent 4 }}
  volumes:
    {{- if $isRedis }}
    - name: config
      configMap: {name: {{ $name }}-servers}
    - name: logins
      secret:
        secretName: {{ $secret }}
        defaultMode: 288  # 0440
        optional: true  # for the keys
        items:
          {{- range list "server-password" "sidecar-user" "sidecar-password" }}
          - {key: {{ . }}, path: {{ . }}}
          - {key: second-{{ . }}, path: second-{{ . }}}
          {{- end }}
    {{- end }}
    - {name: socket, emptyDir: {}}
    {{- if not (and $isRedis $servers.persistence.enabled) }}
    - {name: data, emptyDir: {}}
    {{- end }}
    {{- if $drains }}
    - name: token
      secret:
        secretName: {{ include "quorate.agentSecret" . }}
        defaultMode: 288  # 0440
        items: [{key: token, path: agent-token}]
    {{- end }}
    {{- if .Values.tls.enabled }}
    - name: tls
      secret: {secretName: {{ $name }}-server-tls, defaultMode: 288}
    {{- end }}
    {{- include "quorate.items" $servers.extraVolumes | nindent 4 }}
{{- end }}
{{- end }}
