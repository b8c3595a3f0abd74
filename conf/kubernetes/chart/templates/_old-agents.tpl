{{/*
The upgrade from release 0.3.0. An agent of that release drains its server through an observer of its own.
Until its pod has stopped, it needs its file, the peer port, and cluster version 3.
*/}}

{{- define "quorate.hasOldAgents" -}}
{{- if include "quorate.agentSecret" . }}
{{- if kindIs "bool" .Values.upgrade.hasOldAgents }}
{{- if .Values.upgrade.hasOldAgents }}yes{{ end }}
{{- else if .Values.auth.existingClusterSecret }}
{{- /* Argo CD and `helm template` find neither this Secret nor the pods. */}}
{{- if not (lookup "v1" "Secret" .Release.Namespace .Values.auth.existingClusterSecret) }}yes{{ end }}
{{- end }}
{{- range $set := include "quorate.serverSets" . | fromYamlArray }}
{{- range until (int $set.size) }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $set.name .) }}
{{- if dig "spec" "containers" list $pod | toJson | contains "--observer=" }}yes{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Only keys that 0.3.0 knows. The observer serves no client, but a file must have a pool. */}}
{{- define "quorate.oldAgentConfig" -}}
workers = 1
drain_timeout = "5s"

[log]
level = "warn"

[cluster]
name = "{{ include "quorate.name" . }}"
member = "{{ include "quorate.name" . }}-agent"
role = "observer"
session = false
join = {{ include "quorate.proxyAddresses" (list . .Values.proxies.count 7400) | splitList "," | toJson }}
secret = "${file:/run/secrets/quorate/secret}"
heartbeat_interval = "100ms"
election_timeout = "{{ .Values.proxies.electionTimeout }}"
{{- if .Values.tls.enabled }}
tls = "release"

[tls.release]
certificate = "/run/secrets/tls/tls.crt"
key = "/run/secrets/tls/tls.key"
ca = "/run/secrets/tls/ca.crt"
{{- end }}

[pool.unused]
protocol = "redis"
listen = "127.0.0.1:6380"
backends = ["127.0.0.1:1"]
{{- end }}
