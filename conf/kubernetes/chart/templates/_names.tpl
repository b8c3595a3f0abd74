{{/* Names, and what follows from the values. A template that answers a question prints "" for no. */}}

{{- define "quorate.name" -}}
{{ .Values.fullnameOverride | default (contains "quorate" .Release.Name | ternary .Release.Name (print .Release.Name "-quorate")) }}
{{- end }}

{{/* Prints "" for the namespace's default. With --reuse-values, the values of release 0.3.0 lack the key. */}}
{{- define "quorate.serviceAccount" -}}
{{- with .Values.serviceAccount }}{{ .name | default (.create | empty | ternary "" (include "quorate.name" $)) }}{{ end }}
{{- end }}

{{- define "quorate.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "quorate.port" -}}
{{ eq .Values.protocol "redis" | ternary 6379 11211 }}
{{- end }}

{{- define "quorate.servicePort" -}}
{{ .Values.service.port | default (include "quorate.port" .) }}
{{- end }}

{{- define "quorate.consistency" -}}
{{ .Values.consistency | default (eq .Values.protocol "redis" | ternary "all" "async") }}
{{- end }}

{{- define "quorate.isQuorum" -}}
{{ if has .Values.consistency (list "quorum" "byzantine") }}yes{{ end }}
{{- end }}

{{- define "quorate.hasPassword" -}}
{{ if kindIs "bool" .Values.auth.enabled | ternary .Values.auth.enabled (eq .Values.protocol "redis") }}yes{{ end }}
{{- end }}

{{- define "quorate.passwordSecret" -}}
{{ .Values.auth.existingSecret | default (include "quorate.name" .) }}
{{- end }}

{{- define "quorate.clusterSecret" -}}
{{ .Values.auth.existingClusterSecret | default (printf "%s-cluster" (include "quorate.name" .)) }}
{{- end }}

{{/* The names of the sidecars' credentials, as a JSON list. See sidecar.credentials in values.yaml. */}}
{{- define "quorate.credentials" -}}
{{- $stored := (lookup "v1" "Secret" .Release.Namespace (include "quorate.clusterSecret" .)).data | default dict }}
{{- if kindIs "slice" .Values.sidecar.credentials }}
{{- toJson .Values.sidecar.credentials }}
{{- else if .Values.auth.existingClusterSecret -}}
["observer_secret"]
{{- else -}}
["application"{{ if hasKey $stored "observer-secret" }}, "observer_secret"{{ end }}]
{{- end }}
{{- end }}

{{/* The Secret with the agents' token. Prints "" if no agent drains its server. */}}
{{- define "quorate.agentSecret" -}}
{{- if not (or .Values.existingServers.backends (include "quorate.isQuorum" .)) -}}
{{ .Values.auth.existingAgentSecret | default (printf "%s-agent" (include "quorate.name" .)) }}
{{- end }}
{{- end }}

{{/* Prints the number of shards in the release's ConfigMap. That is 0 at the installation, and in `helm template`. */}}
{{- define "quorate.installedShards" -}}
{{- $name := include "quorate.name" . }}
{{- $file := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "quorate.toml" "" }}
{{- regexFindAll (printf `"%s-shard-[0-9]+-0[.]` $name) $file -1 | uniq | len }}
{{- end }}

{{/* Prints "yes" if the chart has chosen the number of shards, which it then must not lower. */}}
{{- define "quorate.keepsShards" -}}
{{ if not (or .Values.shards .Values.existingServers.backends (include "quorate.isQuorum" .)) }}yes{{ end }}
{{- end }}

{{/* The StatefulSets of the servers, as a YAML list of {name, size}. */}}
{{- define "quorate.serverSets" -}}
{{- if .Values.existingServers.backends }}
[]
{{- else if include "quorate.isQuorum" . }}
- name: {{ include "quorate.name" . }}-server
  size: {{ .Values.quorumServers | default (eq .Values.consistency "quorum" | ternary 3 4) }}
{{- else }}
{{- range until (int (.Values.shards | default (max 1 (include "quorate.installedShards" .)))) }}
- name: {{ include "quorate.name" $ }}-shard-{{ . }}
  size: {{ eq $.Values.consistency "none" | ternary 1 (add1 $.Values.replicasPerShard) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes (list $ POD). */}}
{{- define "quorate.serverAddress" -}}
{{- $root := first . -}}
{{ last . }}.{{ include "quorate.name" $root }}-servers.{{ include "quorate.domain" $root }}:{{ include "quorate.port" $root }}
{{- end }}

{{/* Takes (list $ COUNT PORT). Prints the addresses of the first proxies, with commas. */}}
{{- define "quorate.proxyAddresses" -}}
{{- $name := include "quorate.name" (first .) }}
{{- range until (int (index . 1)) }}
{{- if . }},{{ end }}{{ $name }}-{{ . }}.{{ $name }}-peers.{{ include "quorate.domain" (first $) }}:{{ last $ }}
{{- end }}
{{- end }}

{{/* Takes (list $ COMPONENT). */}}
{{- define "quorate.selector" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* Takes (list $ SELECTOR MORE…), where SELECTOR is YAML. Adds the maps MORE and commonLabels; the first value of a key wins. */}}
{{- define "quorate.labels" -}}
{{- $labels := fromYaml (index . 1) }}
{{- range append (slice . 2) (first .).Values.commonLabels | compact }}{{ $labels = merge $labels . }}{{ end }}
{{- toYaml $labels }}
{{- end }}

{{/* Takes (list $ SUFFIX COMPONENT), and optionally a map with further labels. */}}
{{- define "quorate.metadata" -}}
{{- $root := first . }}
{{- $own := dict "app.kubernetes.io/version" $root.Chart.AppVersion "app.kubernetes.io/managed-by" $root.Release.Service -}}
metadata:
  name: {{ include "quorate.name" $root }}{{ index . 1 }}
  namespace: {{ $root.Release.Namespace | quote }}
  labels:
    {{- include "quorate.labels" (concat (list $root (include "quorate.selector" (list $root (index . 2))) $own) (slice . 3)) | nindent 4 }}
{{- end }}
