{{/* Names, and what follows from the values. A template that answers a question prints "" for no. */}}

{{- define "quorate.name" -}}
{{ .Release.Name }}{{ if not (contains "quorate" .Release.Name) }}-quorate{{ end }}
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

{{/* The StatefulSets of the servers, as a YAML list of {name, size}. */}}
{{- define "quorate.serverSets" -}}
{{- if .Values.existingServers.backends }}
[]
{{- else if include "quorate.isQuorum" . }}
- name: {{ include "quorate.name" . }}-server
  size: {{ .Values.quorumServers | default (eq .Values.consistency "quorum" | ternary 3 4) }}
{{- else }}
{{- range until (int .Values.shards) }}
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

{{/* These two take (list $ COMPONENT). */}}
{{- define "quorate.selector" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "quorate.labels" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/version: {{ (first .).Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end }}

{{/* Takes (list $ SUFFIX COMPONENT). */}}
{{- define "quorate.metadata" -}}
metadata:
  name: {{ include "quorate.name" (first .) }}{{ index . 1 }}
  namespace: {{ (first .).Release.Namespace | quote }}
  labels:
    {{- include "quorate.labels" (list (first .) (last .)) | nindent 4 }}
{{- end }}
