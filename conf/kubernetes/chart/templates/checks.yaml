{{- /* What values.schema.json cannot check. This file renders nothing. */}}
{{- $name := include "quorate.name" . }}
{{- $mode := include "quorate.consistency" . }}
{{- $existing := .Values.existingServers }}
{{- if or (gt (len $name) 42) (not (regexMatch "^[a-z][a-z0-9-]*$" $name)) }}
{{- fail (printf "the name %s must begin with a letter, and have no dot and at most 42 characters" $name) }}
{{- end }}
{{- if and (eq .Values.protocol "memcached") (not (has $mode (list "none" "async"))) }}
{{- fail "memcached takes the consistency none or async" }}
{{- end }}
{{- if and .Values.quorumServers (lt (int .Values.quorumServers) (eq $mode "byzantine" | ternary 4 3)) }}
{{- fail "quorumServers must be at least 3, and 4 for byzantine" }}
{{- end }}
{{- if and (not $existing.backends) (or $existing.user $existing.passwordSecret $existing.caSecret) }}
{{- fail "existingServers needs backends" }}
{{- end }}
{{- range $existing.backends }}
{{- if ne (kindIs "slice" .) (has $mode (list "async" "all")) }}
{{- fail "existingServers.backends has a list for each shard with the consistency async or all, and else is flat" }}
{{- end }}
{{- end }}
{{- if and .Values.pool.users (include "quorate.hasPassword" .) }}
{{- fail "pool.users needs auth.enabled=false" }}
{{- end }}
{{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- if ne (get .data "quorate.toml" | contains "[tls.release]") $.Values.tls.enabled }}
{{- fail "tls.enabled cannot change: install another release, and copy the keys with quorate import redis" }}
{{- end }}
{{- end }}
