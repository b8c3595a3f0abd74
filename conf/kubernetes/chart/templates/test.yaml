{{- $name := include "quorate.name" . }}
{{- $needsKey := eq .Values.tls.clients "required" -}}
apiVersion: v1
kind: Pod
{{ include "quorate.metadata" (list . "-test" "test") }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "quorate.hookPodSettings" . | nindent 2 }}
  {{- if and (eq .Values.protocol "redis") (not .Values.pool.users) }}
  initContainers:
    - name: write
      {{- include "quorate.container" (list . .Values.servers.redisImage .Values.agent.resources) | nindent 6 }}
      command: [redis-cli, -e, -h, {{ $name }}.{{ include "quorate.domain" . }}, -p, {{ include "quorate.servicePort" . | quote }}
        {{- if .Values.tls.enabled }}, --tls, --cacert, /tls/ca.crt{{ if $needsKey }}, --cert, /tls/tls.crt, --key, /tls/tls.key{{ end }}{{ end }}]
      args: [SET, "quorate:helm-test", "1", PX, "100"]
      {{- if include "quorate.hasPassword" . }}
      env:
        - name: REDISCLI_AUTH
          valueFrom: {secretKeyRef: {name: {{ include "quorate.passwordSecret" . }}, key: password}}
      {{- end }}
      {{- if .Values.tls.enabled }}
      volumeMounts:
        - {name: tls, mountPath: /tls, readOnly: true}
  volumes:
    - name: tls
      secret: {secretName: {{ $name }}-sidecar-tls, defaultMode: 288{{ if not $needsKey }}, items: [{key: ca.crt, path: ca.crt}]{{ end }}}
      {{- end }}
  {{- end }}
  containers:
    - name: servers
      {{- include "quorate.container" (list . "" .Values.agent.resources) | nindent 6 }}
      args: [kubernetes, ready, --admin, {{ include "quorate.proxyAddresses" (list . 3 9180) | quote }}]
