{{- $after := "post-install,post-upgrade,post-rollback" }}
{{- $before := "pre-upgrade,pre-rollback" }}
{{- $hooks := .Values.upgrade.preUpgradeHook | ternary (list $before $after) (list $after) }}
{{- /* Only `helm template` gets no list. */}}
{{- $seesCluster := lookup "v1" "Secret" .Release.Namespace "" -}}
apiVersion: v1
kind: ConfigMap
{{ include "quorate.metadata" (list . "-apply" "apply") }}
  annotations:
    helm.sh/hook: {{ join "," $hooks }}
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  quorate.toml: |
    {{- include "quorate.config" (list . "job") | nindent 4 }}
{{- range $hooks }}
---
# Under Helm, both Jobs have one name. So it first deletes a Job that still applies the values of an earlier upgrade.
# Argo CD would keep only the last of them.
apiVersion: batch/v1
kind: Job
{{ include "quorate.metadata" (list $ (and (eq . $before) (empty $seesCluster) | ternary "-check" "-apply") "apply") }}
  annotations:
    helm.sh/hook: {{ . }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: {{ eq . $before | ternary 0 2 }}
  activeDeadlineSeconds: {{ int $.Values.upgrade.deadlineSeconds }}
  template:
    metadata:
      labels:
        {{- include "quorate.labels" (list $ (include "quorate.selector" (list $ "apply"))) | nindent 8 }}
    spec:
      {{- $settings := include "quorate.hookPodSettings" $ | fromYaml }}
      {{- /* Helm creates the ServiceAccount only after the first Job. */}}
      {{- if and (eq . $before) ($.Values.serviceAccount).create (not (lookup "v1" "ServiceAccount" $.Release.Namespace $settings.serviceAccountName)) }}
      {{- $settings = omit $settings "serviceAccountName" }}
      {{- end }}
      {{- toYaml $settings | nindent 6 }}
      containers:
        - name: apply
          {{- include "quorate.container" (list $ "" $.Values.agent.resources) | nindent 10 }}
          args:
            - kubernetes
            - apply
            - /etc/quorate/quorate.toml
            {{- if eq . $before }}
            - --before
            {{- end }}
            {{- if include "quorate.keepsShards" $ }}
            - --keep-shards
            {{- end }}
            {{- with int $.Values.upgrade.maxPauseMilliseconds }}
            - --max-pause-ms={{ . }}
            {{- end }}
            {{- if $.Values.upgrade.allowKeyLoss }}
            - --allow-hidden-keys
            {{- if and (eq $.Values.protocol "memcached") (not $.Values.existingServers.backends) }}
            - --delete-orphans  # or a later change would bring old values back
            {{- end }}
            {{- end }}
            {{- if $.Values.upgrade.allowRefusals }}
            - --allow-refusals
            {{- end }}
            {{- if $.Values.upgrade.allowPlaintext }}
            - --allow-plaintext
            {{- end }}
          volumeMounts:
            {{- include "quorate.proxyMounts" $ | nindent 12 }}
      volumes:
        {{- include "quorate.proxyVolumes" (list $ "job") | nindent 8 }}
{{- end }}
