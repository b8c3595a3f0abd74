{{- if and .Values.tls.enabled .Values.tls.certManager.enabled }}
{{- $name := include "quorate.name" . }}
{{- $domain := include "quorate.domain" . }}
{{- if not .Values.tls.certManager.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "quorate.metadata" (list . "-self-signed" "tls") }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "quorate.metadata" (list . "-ca" "tls") }}
spec:
  isCA: true
  commonName: {{ $name }}-ca
  secretName: {{ $name }}-ca
  duration: 87600h
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {name: {{ $name }}-self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "quorate.metadata" (list . "-ca" "tls") }}
spec:
  ca: {secretName: {{ $name }}-ca}
{{- end }}
{{- /* A certificate must name its member. Five proxies are named, so that the cluster can grow at once. */}}
{{- $proxy := list $name (print $name "." .Release.Namespace) (print $name "." .Release.Namespace ".svc") (print $name "." $domain) (print "*." $name "-peers." $domain) (print $name "-job") }}
{{- range until 5 }}{{ $proxy = append $proxy (printf "%s-%d" $name .) }}{{ end }}
{{- $names := dict "proxy" (concat $proxy .Values.tls.certManager.dnsNames) "sidecar" (list (print $name "-sidecar")) }}
{{- if not .Values.existingServers.backends }}
{{- $_ := set $names "server" (list (print $name "-agent") (print "*." $name "-servers." $domain)) }}
{{- end }}
{{- range $holder, $dnsNames := $names }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "quorate.metadata" (list $ (print "-" $holder) "tls") }}
spec:
  secretName: {{ $name }}-{{ $holder }}-tls
  commonName: {{ first $dnsNames }}
  dnsNames:
    {{- toYaml $dnsNames | nindent 4 }}
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef:
    {{- $.Values.tls.certManager.issuerRef | default (dict "name" (print $name "-ca")) | toYaml | nindent 4 }}
{{- end }}
{{- end }}
