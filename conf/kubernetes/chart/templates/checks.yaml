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
{{- if and (include "quorate.keepsShards" .) (not .Values.upgrade.preUpgradeHook) (eq (include "quorate.installedShards" .) "0") }}
{{- fail "upgrade.preUpgradeHook=false needs the value shards, because no Job then checks that every shard stays" }}
{{- end }}
{{- $limit := ((.Values.servers.resources).limits).memory | toString }}
{{- if and (regexMatch "^[0-9.]+[MG]i?$" $limit) (not .Values.existingServers.backends) }}
{{- $mebibytes := mulf (regexFind "[0-9.]+" $limit) (get (dict "M" 0.95 "Mi" 1 "G" 953 "Gi" 1024) (regexFind "[MG]i?" $limit)) }}
{{- if le $mebibytes (float64 .Values.servers.maxMemoryMiB) }}
{{- fail "servers.resources.limits.memory must be above servers.maxMemoryMiB, or the kernel kills a full server" }}
{{- end }}
{{- end }}
{{- with .Values.service }}
{{- if and (eq .type "ClusterIP") (or .nodePort .externalTrafficPolicy) }}
{{- fail "service.nodePort and service.externalTrafficPolicy need the service.type NodePort or LoadBalancer" }}
{{- end }}
{{- if and .loadBalancerSourceRanges (ne .type "LoadBalancer") }}
{{- fail "service.loadBalancerSourceRanges needs service.type=LoadBalancer" }}
{{- end }}
{{- end }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- if and (eq (toJson .spec.selector.matchLabels) (include "quorate.selector" (list $ "proxy") | fromYaml | toJson)) (ne .metadata.name $name) }}
{{- fail (printf "the release's name cannot change, because its keys are on volumes of that name: set fullnameOverride=%s" .metadata.name) }}
{{- end }}
{{- end }}
{{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- if ne (get .data "quorate.toml" | contains "[tls.release]") $.Values.tls.enabled }}
{{- fail "tls.enabled cannot change: install another release, and copy the keys with quorate import redis" }}
{{- end }}
{{- end }}
