{{- define "leasehold.name" -}}
{{ ternary .Release.Name (printf "%s-leasehold" .Release.Name) (contains "leasehold" .Release.Name) }}
{{- end }}

{{- define "leasehold.selector" -}}
app.kubernetes.io/name: leasehold
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "leasehold.metadata" -}}
name: {{ include "leasehold.name" . }}
namespace: {{ .Release.Namespace | quote }}
labels: {{- include "leasehold.selector" . | nindent 2 }}
{{- end }}

{{- define "leasehold.config" -}}
{{- $defaults := ternary dict (dict "publicUrl" (printf "https://%s" .Values.ingress.host)) (empty .Values.ingress.host) -}}
{{ toYaml (mergeOverwrite $defaults .Values.config) }}
{{- end }}
