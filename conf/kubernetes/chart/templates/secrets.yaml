{{- /* A value is generated once. The Secrets outlive the release, as its volumes do. */}}
{{- $secrets := dict }}
{{- if and (include "quorate.hasPassword" .) (not .Values.auth.existingSecret) }}
{{- $_ := set $secrets "" (list "password") }}
{{- end }}
{{- if not .Values.auth.existingClusterSecret }}
{{- $keys := list "secret" "mac-key" "server-password" "sidecar-user" "sidecar-password" }}
{{- range include "quorate.credentials" . | fromJsonArray }}
{{- $keys = append $keys (eq . "observer_secret" | ternary "observer-secret" (print "observer." .)) }}
{{- end }}
{{- $_ := set $secrets "-cluster" $keys }}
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
  {{- $word := hasSuffix "-user" . | ternary (print "sidecar-" (randAlphaNum 8)) (randAlphaNum 32) }}
  {{ . }}: {{ get $stored . | default (eq . "mac-key" | ternary (randBytes 32) $word | b64enc) | quote }}
  {{- end }}
{{- end }}
