{{/* The parts that several pods share. */}}

{{/* Takes (list $ VALUES), where VALUES is .Values.proxies or .Values.servers. */}}
{{- define "quorate.podSettings" -}}
automountServiceAccountToken: false
{{- with include "quorate.serviceAccount" (first .) }}
serviceAccountName: {{ quote . }}
{{- end }}
enableServiceLinks: false
securityContext:
  {{- toYaml (first .).Values.podSecurityContext | nindent 2 }}
{{- range $key, $value := merge (pick (last .) "priorityClassName" "nodeSelector" "affinity" "tolerations") (pick (first .).Values "imagePullSecrets") }}
{{- if $value }}
{{ toYaml (dict $key $value) }}
{{- end }}
{{- end }}
{{- end }}

{{/* A Job or a test runs on the proxies' nodes. Their anti-affinity could leave it no node. */}}
{{- define "quorate.hookPodSettings" -}}
{{ include "quorate.podSettings" (list . (set (omit .Values.proxies "affinity") "affinity" (pick .Values.proxies.affinity "nodeAffinity"))) }}
restartPolicy: Never
{{- end }}

{{/* Takes (list $ SELECTOR). */}}
{{- define "quorate.spread" -}}
topologySpreadConstraints:
  {{- range $key, $action := dict "topology.kubernetes.io/zone" (first .).Values.spread.zones "kubernetes.io/hostname" (first .).Values.spread.nodes }}
  - topologyKey: {{ $key }}
    maxSkew: 1
    whenUnsatisfiable: {{ $action }}
    labelSelector:
      matchLabels:
        {{- last $ | nindent 8 }}
  {{- end }}
{{- end }}

{{/* Takes (list $ IMAGE RESOURCES). The IMAGE "" is quorate's. */}}
{{- define "quorate.container" -}}
{{- $root := first . -}}
image: {{ index . 1 | default (printf "%s:%s" $root.Values.image.repository ($root.Values.image.tag | default $root.Chart.AppVersion)) | quote }}
imagePullPolicy: {{ $root.Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  {{- toYaml $root.Values.securityContext | nindent 2 }}
resources:
  {{- toYaml (last .) | nindent 2 }}
{{- end }}

{{/* Prints the items of a list, which may be empty or absent. */}}
{{- define "quorate.items" -}}
{{ with . }}{{ toYaml . }}{{ end }}
{{- end }}

{{/* Takes a value `persistence`. */}}
{{- define "quorate.volumeClaim" -}}
volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      {{- with .storageClass }}
      storageClassName: {{ quote . }}
      {{- end }}
      resources:
        requests: {storage: {{ .size }}}
{{- end }}

{{/* Takes (list $ SUFFIX COMPONENT SELECTOR). */}}
{{- define "quorate.disruptionBudget" -}}
{{- if (first .).Values.podDisruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "quorate.metadata" (initial .) }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- last . | nindent 6 }}
{{- end }}
{{- end }}

{{- define "quorate.proxyMounts" -}}
- {name: config, mountPath: /etc/quorate, readOnly: true}
- {name: secrets, mountPath: /run/secrets/quorate, readOnly: true}
{{- if .Values.tls.enabled }}
- {name: tls, mountPath: /run/secrets/tls, readOnly: true}
{{- end }}
{{- if .Values.proxies.extraSecret }}
- {name: extra, mountPath: /run/secrets/extra, readOnly: true}
{{- end }}
{{- end }}

{{/* Takes (list $ ROLE), for "proxy" and "job". */}}
{{- define "quorate.proxyVolumes" -}}
{{- $isProxy := eq (last .) "proxy" }}
{{- with first . -}}
- name: config
  {{- if $isProxy }}
  configMap: {name: {{ include "quorate.name" . }}, items: [{key: proxy.toml, path: quorate.toml}]}
  {{- else }}
  configMap: {name: {{ include "quorate.name" . }}-apply}
  {{- end }}
- name: secrets
  projected:
    defaultMode: 288  # 0440
    sources:
      - secret:
          name: {{ include "quorate.clusterSecret" . }}
          items:
            - {key: secret, path: secret}
            - {key: mac-key, path: mac-key}
            {{- if not .Values.existingServers.passwordSecret }}
            - {key: server-password, path: server-password}
            {{- end }}
      {{- if and $isProxy (include "quorate.hasPassword" .) }}
      - secret: {name: {{ include "quorate.passwordSecret" . }}, items: [{key: password, path: password}]}
      {{- end }}
      {{- with .Values.existingServers.passwordSecret }}
      - secret: {name: {{ . }}, items: [{key: password, path: server-password}]}
      {{- end }}
      {{- if and $isProxy (include "quorate.agentSecret" .) }}
      - secret: {name: {{ include "quorate.agentSecret" . }}, items: [{key: token, path: agent-token}]}
      {{- end }}
      {{- with .Values.existingServers.caSecret }}
      - secret: {name: {{ . }}, items: [{key: ca.crt, path: server-ca.crt}]}
      {{- end }}
{{- if .Values.tls.enabled }}
- name: tls
  secret: {secretName: {{ include "quorate.name" . }}-proxy-tls, defaultMode: 288}
{{- end }}
{{- with .Values.proxies.extraSecret }}
- name: extra
  secret: {secretName: {{ . }}, defaultMode: 288}
{{- end }}
{{- end }}
{{- end }}
