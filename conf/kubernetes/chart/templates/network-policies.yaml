{{- if .Values.networkPolicy.enabled }}
{{- $own := dict "podSelector" (dict "matchLabels" (dict "app.kubernetes.io/name" "quorate" "app.kubernetes.io/instance" .Release.Name)) }}
{{- $sidecars := dict "podSelector" (dict "matchLabels" (dict "quorate/sidecar-of" (include "quorate.name" .))) }}
{{- $clients := prepend .Values.networkPolicy.clients $own }}
{{- range .Values.service.loadBalancerSourceRanges }}{{ $clients = append $clients (dict "ipBlock" (dict "cidr" .)) }}{{ end }}
{{- $members := list $sidecars }}
{{- range list "proxy" "apply" (include "quorate.hasOldAgents" . | empty | ternary "" "server") | compact }}
{{- $members = append $members (dict "podSelector" (dict "matchLabels" (include "quorate.selector" (list $ .) | fromYaml))) }}
{{- end -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "quorate.metadata" (list . "" "proxy") }}
spec:
  podSelector:
    matchLabels:
      {{- include "quorate.selector" (list . "proxy") | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: {{ include "quorate.port" . }}}{{ if .Values.service.sentinel }}, {port: 26379}{{ end }}]
      from:
        {{- toYaml $clients | nindent 8 }}
    - ports: [{port: 7400}]
      from:
        {{- toYaml $members | nindent 8 }}
    - ports: [{port: 9180}]
      from:
        {{- prepend .Values.networkPolicy.monitoring $own | toYaml | nindent 8 }}
{{- if not .Values.existingServers.backends }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "quorate.metadata" (list . "-servers" "server") }}
spec:
  podSelector:
    matchLabels:
      {{- include "quorate.selector" (list . "server") | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: {{ include "quorate.port" . }}}]
      from:
        {{- list $own $sidecars | toYaml | nindent 8 }}
{{- end }}
{{- end }}
