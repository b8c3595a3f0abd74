{{/*
The configuration files. A ROLE is "proxy", "sidecar" or "job"; the last two are observers.
"old-proxy" and "old-sidecar" are for the pods of release 0.3.0, which know fewer keys and mount other secrets.
*/}}

{{/* Prints a value as TOML, on one line. */}}
{{- define "quorate.toml" -}}
{{- if kindIs "map" . -}}
{ {{ range $index, $key := keys . | sortAlpha }}{{ if $index }}, {{ end }}{{ $key }} = {{ include "quorate.toml" (get $ $key) }}{{ end }} }
{{- else if kindIs "slice" . -}}
[{{ range $index, $one := . }}{{ if $index }}, {{ end }}{{ include "quorate.toml" $one }}{{ end }}]
{{- else -}}
{{ toRawJson . }}
{{- end }}
{{- end }}

{{/* Takes (list $ ROLE). Prints all but the pool. A change of this part restarts the proxies. */}}
{{- define "quorate.processConfig" -}}
{{- $role := last . | trimPrefix "old-" }}
{{- $isOld := last . | hasPrefix "old-" }}
{{- with first . }}
{{- $name := include "quorate.name" . }}
{{- $voters := include "quorate.proxyAddresses" (list . .Values.proxies.count 7400) | splitList "," }}
{{- $serves := has $role (list "proxy" "sidecar") -}}
workers = {{ eq $role "proxy" | ternary .Values.proxies.workers 1 }}
{{- if eq $role "proxy" }}
shutdown_delay = "{{ .Values.proxies.shutdownDelaySeconds }}s"
{{- else }}
drain_timeout = "5s"
{{- end }}

[log]
level = "{{ $serves | ternary .Values.proxies.logLevel "warn" }}"

[admin]
listen = "{{ $serves | ternary "0.0.0.0" "127.0.0.1" }}:9180"
{{- if and (eq $role "proxy") (not $isOld) (include "quorate.agentSecret" .) }}
operator = [{ name = "agent", role = "drain", token = "${file:/run/secrets/quorate/agent-token}" }]
{{- end }}

[cluster]
name = "{{ $name }}"
heartbeat_interval = "100ms"
election_timeout = "{{ .Values.proxies.electionTimeout }}"
{{- if eq $role "proxy" }}
member = "${env:POD}"
listen = "0.0.0.0:7400"
data_dir = "/var/lib/quorate/member"
{{- if and (not $isOld) (include "quorate.hasOldAgents" .) }}
max_cluster_version = 3
{{- end }}
{{- /* A new pod takes its slots back at once, and the others forward writes to it. DNS may still give its former IP. */}}
{{- if and (not $isOld) (include "quorate.isQuorum" .) }}
advertise = "${env:POD_IP}:7400"
{{- end }}
bootstrap = [
{{- range $index, $address := $voters }}
  "{{ $name }}-{{ $index }}={{ $address }}",
{{- end }}
]
{{- else }}
role = "observer"
join = {{ include "quorate.toml" $voters }}
{{- end }}
{{- if eq $role "sidecar" }}
member = "{{ .Values.tls.enabled | ternary (print $name "-sidecar") "${env:POD}" }}"
{{- with .Values.sidecar.voterKey }}
voter_key = {{ quote . }}
{{- end }}
{{- else }}
secret = "${file:/run/secrets/quorate/secret}"
{{- end }}
{{- if or $isOld (eq $role "sidecar") }}
observer_secret = "${file:/run/secrets/quorate/observer-secret}"
{{- else if eq $role "proxy" }}
second_secret = "${file:/run/secrets/cluster/second-secret}"
{{- if include "quorate.credentials" . | fromJsonArray | has "observer_secret" }}
observer_secret = "${file:/run/secrets/cluster/observer-secret}"
{{- end }}
{{- else }}
member = "{{ $name }}-{{ $role }}"
session = false
{{- end }}
{{- if .Values.tls.enabled }}
tls = "release"

[tls.release]
certificate = "/run/secrets/tls/tls.crt"
key = "/run/secrets/tls/tls.key"
ca = "/run/secrets/tls/ca.crt"
clients = "{{ .Values.tls.clients }}"
{{- end }}
{{- if .Values.existingServers.caSecret }}

[tls.servers]
ca = "/run/secrets/quorate/server-ca.crt"
{{- end }}
{{- end }}
{{- end }}

{{/* Takes (list $ ROLE). */}}
{{- define "quorate.config" -}}
{{ include "quorate.processConfig" . }}
{{- $role := last . | trimPrefix "old-" }}
{{- $isOld := last . | hasPrefix "old-" }}
{{- with first . }}
{{- $root := . }}
{{- $existing := .Values.existingServers }}
{{- $mode := include "quorate.consistency" . }}
{{- $isRedis := eq .Values.protocol "redis" }}

{{- if and (eq $role "proxy") (not $isOld) }}
{{- range without (include "quorate.credentials" . | fromJsonArray) "observer_secret" }}

[observer.{{ . }}]
secret = "${file:/run/secrets/cluster/observer.{{ . }}{{ "}" }}"
second_secret = "${file:/run/secrets/cluster/second-observer.{{ . }}{{ "}" }}"
pools = ["main"]
{{- end }}
{{- end }}

{{- $nodes := $existing.backends }}
{{- range $set := include "quorate.serverSets" . | fromYamlArray }}
{{- $servers := list }}
{{- range until (int $set.size) }}
{{- $servers = append $servers (include "quorate.serverAddress" (list $root (printf "%s-%d" $set.name .))) }}
{{- end }}
{{- $nodes = concat $nodes (has $mode (list "async" "all") | ternary (list $servers) $servers) }}
{{- end }}

{{- $pool := dict "protocol" .Values.protocol "consistency" $mode }}
{{- $listen := printf "%s:%s" (eq $role "proxy" | ternary "0.0.0.0" "127.0.0.1") (eq $role "proxy" | ternary (include "quorate.port" .) "6380") }}
{{- $_ := set $pool "listen" (and .Values.tls.enabled (eq $role "proxy") | ternary (list (dict "address" $listen "tls" "release")) $listen) }}
{{- if and .Values.service.sentinel (eq $role "proxy") }}
{{- if not $isRedis }}{{ fail "service.sentinel needs protocol=redis" }}{{ end }}
{{- $_ = set $pool "sentinel_listen" (.Values.tls.enabled | ternary (list (dict "address" "0.0.0.0:26379" "tls" "release")) "0.0.0.0:26379") }}
{{- end }}
{{- /* The certificate has the pod's name, and not its address. */}}
{{- if and (eq $role "proxy") (not $isOld) (include "quorate.isQuorum" .) .Values.tls.enabled (or .Values.service.sentinel .Values.pool.emulate_cluster) }}
{{- $_ = set $pool "advertise" (printf "${env:POD}.%s-peers.%s:%s" (include "quorate.name" .) (include "quorate.domain" .) (include "quorate.port" .)) }}
{{- end }}
{{- $login := dict }}
{{- if or $existing.passwordSecret (and $isRedis (not $existing.backends)) }}
{{- $_ = set $login "password" "${file:/run/secrets/quorate/server-password}" }}
{{- /* The cluster may use a new server before the kubelet has renewed this file. */}}
{{- $_ = set $pool "password_hosts" (list (empty $existing.backends | ternary (printf "*.%s-servers.%s" (include "quorate.name" .) (include "quorate.domain" .)) "*")) }}
{{- end }}
{{- with $existing.user }}{{ $_ = set $login "user" . }}{{ end }}
{{- if and $login.password (eq $role "sidecar") (not $isOld) }}
{{- $login = dict "user" "${file:/run/secrets/quorate/sidecar-user}" "password" "${file:/run/secrets/quorate/sidecar-password}" }}
{{- end }}
{{- if $existing.caSecret }}
{{- $_ = set $pool "backend_tls" "servers" }}
{{- else if and .Values.tls.enabled (not $existing.backends) }}
{{- $_ = set $pool "backend_tls" "release" }}
{{- end }}
{{- if eq $mode "byzantine" }}{{ $_ = set $pool "mac_key" "${file:/run/secrets/quorate/mac-key}" }}{{ end }}
{{- if and (include "quorate.hasPassword" .) (eq $role "proxy") }}
{{- $_ = set $pool ($isRedis | ternary "password" "users") (print ($isRedis | ternary "" "user default on >") "${file:/run/secrets/quorate/password}") }}
{{- end }}
{{- $pool = mergeOverwrite $pool .Values.pool }}
{{- /* The Job is an observer, so it could not apply these keys to the voters. */}}
{{- if eq $role "proxy" }}{{ $pool = omit $pool "probe_interval" "probe_timeout" "probe_failures" "eject_after" }}{{ end }}

[pool.main]
{{- range $key, $value := $pool }}
{{ $key }} = {{ include "quorate.toml" $value }}
{{- end }}
backends = [
{{- range $node := $nodes }}
{{- $entries := list }}
{{- range kindIs "slice" $node | ternary $node (list $node) }}
{{- $entries = append $entries (merge (dict) (kindIs "map" . | ternary . (dict "address" .)) $login) }}
{{- end }}
  {{ include "quorate.toml" (kindIs "slice" $node | ternary $entries (first $entries)) }},
{{- end }}
]
{{- end }}
{{- end }}
