{{- range $key := list "databaseUrl" "token" }}
{{- if hasKey $.Values.config $key }}
{{- fail (printf "config.%s is a secret, and config is stored in a ConfigMap. Use database.existingSecret or adminToken.existingSecret" $key) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "leasehold.metadata" . | nindent 2 }}
data:
  leasehold.yml: | {{- include "leasehold.config" . | nindent 4 }}
