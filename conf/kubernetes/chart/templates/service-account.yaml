{{- if (.Values.serviceAccount).create }}
{{- $object := include "quorate.metadata" (list . "" "proxy") | fromYaml }}
{{- $_ := set $object.metadata "name" (include "quorate.serviceAccount" .) }}
{{- with .Values.serviceAccount.annotations }}{{ $_ = set $object.metadata "annotations" . }}{{ end -}}
apiVersion: v1
kind: ServiceAccount
{{ toYaml $object }}
automountServiceAccountToken: false
{{- end }}
