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

{{- define "leasehold.image" -}}
{{- $repository := required "image.repository is required: build the Dockerfile and push the image to your registry" .Values.image.repository }}
{{- /* toJson prints a numeric tag without an exponent. */}}
{{- $tag := required "image.tag is required" .Values.image.tag | toJson | trimAll "\"" }}
{{- printf "%s:%s" $repository $tag | quote }}
{{- end }}

{{- define "leasehold.security" -}}
{{- $security := deepCopy (.Values.podSecurityContext | default dict) }}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- range $key := list "runAsUser" "runAsGroup" "fsGroup" }}
{{- if eq (int (get $security $key)) 10001 }}{{ $_ := unset $security $key }}{{ end }}
{{- end }}
{{- end }}
{{- toJson $security }}
{{- end }}
