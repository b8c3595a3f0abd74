{{- /* With --reuse-values, the values of release 0.3.0 lack these keys. So the defaults of values.yaml are repeated. */}}
{{- $backup := fromYaml `
schedule: "0 3 * * *"
keep: 7
maxAgeHours: 26
deadlineSeconds: 21600
rclone: {image: "rclone/rclone:1.73.3"}
resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}}` }}
{{- $backup = mergeOverwrite $backup (.Values.backup | default dict) }}
{{- $restore := .Values.restore | default dict }}
{{- $name := include "quorate.name" . }}
{{- $rclone := $backup.rclone }}
{{- $hasStore := or $backup.existingClaim $rclone.path }}
{{- $passwordSecret := $backup.passwordSecret | default (include "quorate.hasPassword" . | empty | ternary "" (include "quorate.passwordSecret" .)) }}
{{- $needsKey := eq .Values.tls.clients "required" }}

{{- if or (and $backup.existingClaim $rclone.path) (and (or $backup.enabled $restore.file) (not $hasStore)) }}
{{- fail "backups need either backup.existingClaim or backup.rclone.path" }}
{{- end }}
{{- if regexMatch "^:?[^:/]*,[^:/]*=" (toString $rclone.path) }}
{{- fail "backup.rclone.path takes no parameters, because every reader of the CronJob would see them: use backup.rclone.configSecret or backup.env with valueFrom" }}
{{- end }}
{{- if and $rclone.path (or (not (regexMatch "^[^/]+:" $rclone.path)) (regexMatch "^:(local|memory):" $rclone.path)) }}
{{- fail "backup.rclone.path must name a remote, as in s3:BUCKET/FOLDER, or the backups end with their pod" }}
{{- end }}
{{- if and $rclone.path (not (or $rclone.configSecret $backup.env (hasPrefix ":" $rclone.path))) }}
{{- fail "the remote of backup.rclone.path needs backup.rclone.configSecret, or variables in backup.env" }}
{{- end }}
{{- if and $hasStore .Values.pool.users (not $backup.user) }}
{{- fail "with pool.users, backups need backup.user, and its backup.passwordSecret" }}
{{- end }}

{{- range $verb := list ($backup.enabled | empty | ternary "" "backup") ($hasStore | empty | ternary "" "restore") | compact }}
---
apiVersion: batch/v1
kind: CronJob
{{ include "quorate.metadata" (list $ (print "-" $verb) $verb) }}
spec:
  {{- if eq $verb "backup" }}
  schedule: {{ quote $backup.schedule }}
  {{- with $backup.timeZone }}
  timeZone: {{ quote . }}
  {{- end }}
  {{- else }}
  # This is only the template for `kubectl create job --from`. A Job of the release could run again at an upgrade or a rollback.
  suspend: true
  schedule: "0 0 31 2 *"  # never
  {{- end }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels:
        {{- include "quorate.labels" (list $ (include "quorate.selector" (list $ $verb))) | nindent 8 }}
    spec:
      # A second restore would keep a key that the first one has left incomplete.
      backoffLimit: {{ eq $verb "backup" | ternary 3 0 }}
      activeDeadlineSeconds: {{ int $backup.deadlineSeconds }}
      template:
        metadata:
          labels:
            {{- include "quorate.labels" (list $ (include "quorate.selector" (list $ $verb)) $backup.podLabels) | nindent 12 }}
          {{- with $backup.podAnnotations }}
          annotations: {{ toJson . }}
          {{- end }}
        spec:
          {{- include "quorate.hookPodSettings" $ | nindent 10 }}
          {{- if $rclone.path }}
          # The image of quorate has neither rclone nor the public CAs. rclone needs no library.
          initContainers:
            - name: rclone
              {{- include "quorate.container" (list $ $rclone.image $backup.resources) | nindent 14 }}
              command: [cp, /usr/local/bin/rclone, /etc/ssl/certs/ca-certificates.crt, /rclone/]
              volumeMounts:
                - {name: rclone, mountPath: /rclone}
          {{- end }}
          containers:
            - name: {{ $verb }}
              {{- include "quorate.container" (list $ "" $backup.resources) | nindent 14 }}
              args:
                - kubernetes
                - {{ $verb }}
                - --admin={{ include "quorate.proxyAddresses" (list $ $.Values.proxies.count 9180) }}
                {{- with $backup.user }}
                - {{ print "--user=" . | quote }}
                {{- end }}
                {{- if $passwordSecret }}
                - --password-file=/run/secrets/login/password
                {{- end }}
                {{- if $rclone.path }}
                - --rclone=/rclone/rclone
                {{- end }}
                - {{ $rclone.path | default "/backups" | quote }}
                {{- if eq $verb "backup" }}
                - --keep={{ int $backup.keep }}
                {{- include "quorate.items" $backup.args | nindent 16 }}
                {{- else }}
                {{- include "quorate.items" (prepend ($restore.args | default list) $restore.file | compact) | nindent 16 }}
                {{- end }}
              env:
                - {name: TMPDIR, value: /var/tmp}
                {{- if $.Values.tls.enabled }}
                - {name: QUORATE_CACERT, value: /run/secrets/tls/ca.crt}
                {{- if $needsKey }}
                - {name: QUORATE_CERT, value: /run/secrets/tls/tls.crt}
                - {name: QUORATE_KEY, value: /run/secrets/tls/tls.key}
                {{- end }}
                {{- end }}
                {{- if $rclone.path }}
                - {name: SSL_CERT_FILE, value: /rclone/ca-certificates.crt}
                - {name: RCLONE_CONFIG, value: {{ empty $rclone.configSecret | ternary "/dev/null" "/run/secrets/rclone/rclone.conf" }}}
                {{- end }}
                {{- include "quorate.items" $backup.env | nindent 16 }}
              volumeMounts:
                - {name: scratch, mountPath: /var/tmp}
                {{- if $rclone.path }}
                - {name: rclone, mountPath: /rclone, readOnly: true}
                {{- else }}
                - {name: backups, mountPath: /backups, readOnly: {{ eq $verb "restore" }}}
                {{- end }}
                {{- if $rclone.configSecret }}
                - {name: rclone-config, mountPath: /run/secrets/rclone, readOnly: true}
                {{- end }}
                {{- if $passwordSecret }}
                - {name: login, mountPath: /run/secrets/login, readOnly: true}
                {{- end }}
                {{- if $.Values.tls.enabled }}
                - {name: tls, mountPath: /run/secrets/tls, readOnly: true}
                {{- end }}
          volumes:
            - {name: scratch, emptyDir: {}}
            {{- if $rclone.path }}
            - {name: rclone, emptyDir: {}}
            {{- else }}
            - {name: backups, persistentVolumeClaim: {claimName: {{ quote $backup.existingClaim }}}}
            {{- end }}
            {{- with $rclone.configSecret }}
            - {name: rclone-config, secret: {secretName: {{ quote . }}, defaultMode: 288}}
            {{- end }}
            {{- with $passwordSecret }}
            - {name: login, secret: {secretName: {{ quote . }}, defaultMode: 288, items: [{key: password, path: password}]}}
            {{- end }}
            {{- if $.Values.tls.enabled }}
            - name: tls
              secret: {secretName: {{ $name }}-sidecar-tls, defaultMode: 288{{ if not $needsKey }}, items: [{key: ca.crt, path: ca.crt}]{{ end }}}
            {{- end }}
{{- end }}

{{- if and $backup.enabled (or .Values.metrics.prometheusRule.enabled .Values.metrics.serviceMonitor.enabled) }}
---
# The alert QuorateBackupOld reads this limit.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "quorate.metadata" (list . "-backup" "backup" .Values.metrics.prometheusRule.labels) }}
spec:
  groups:
    - name: quorate-backup
      rules:
        - record: cronjob:quorate_backup_max_age:seconds
          expr: vector({{ mul $backup.maxAgeHours 3600 }})
          labels: {namespace: {{ quote .Release.Namespace }}, cronjob: {{ $name }}-backup}
{{- end }}
