{{- /* A value is generated once. The Secrets outlive the release, as its volumes do. */}}
{{- $secrets := dict }}
{{- if and (include "quorate.hasPassword" .) (not .Values.auth.existingSecret) }}
{{- $_ := set $secrets "" (list "password") }}
{{- end }}
{{- if not .Values.auth.existingClusterSecret }}
{{- $_ := set $secrets "-cluster" (concat (list "secret" "second-secret" "observer-secret" "mac-key") (include "quorate.loginKeys" . | splitList " ")) }}
{{- range $name, $credential := .Values.sidecar.credentials }}
{{- if ne (toString $credential.enabled) "false" }}
{{- $_ = set $secrets "-cluster" (concat (get $secrets "-cluster") (list (print "observer." $name) (print "second-observer." $name))) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and (include "quorate.agentSecret" .) (not .Values.auth.existingAgentSecret) }}
{{- $_ := set $secrets "-agent" (list "token") }}
{{- end }}
{{- range $suffix, $keys := $secrets }}
{{- $stored := (lookup "v1" "Secret" $.Release.Namespace (print (include "quorate.name" $) $suffix)).data | default dict }}
---
apiVersion: v1
kind: Secret
{{ include "quorate.metadata" (list $ $suffix "proxy") }}
  annotations:
    helm.sh/resource-policy: keep
data:
  {{- range $keys }}
  {{- if hasPrefix "second-" . }}
  {{ . }}: {{ get $stored . | quote }}
  {{- else }}
  {{- $word := hasSuffix "-user" . | ternary (print "sidecar-" (randAlphaNum 8)) (randAlphaNum 32) }}
  {{ . }}: {{ get $stored . | default (eq . "mac-key" | ternary (randBytes 32) $word | b64enc) | quote }}
  {{- end }}
  {{- end }}
{{- end }}
