{{- $name := include "leasehold.name" . }}
{{- /* Releases in different namespaces may have the same name. */}}
{{- $role := printf "%s:%s" .Release.Namespace $name }}
{{- $manage := list "get" "list" "create" "patch" "delete" }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "leasehold.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.serviceAccount.annotations }}
{{- range .Values.leaseNamespaces }}
{{- if eq .name $.Release.Namespace }}
{{- fail (printf "leaseNamespaces includes %s, the namespace of this release, where users of leases could enter the coordinator's pods. Use a separate namespace" .name) }}
{{- end }}
---
# The same rules as "leasehold backend policy --provider kubernetes --mode full".
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ quote $role }}, namespace: {{ quote .name }} }
rules:
  - { apiGroups: [''], resources: [namespaces], verbs: [get] }
  - { apiGroups: [''], resources: [pods], verbs: {{ toJson $manage }} }
  - { apiGroups: [''], resources: [events], verbs: [list] }
  - { apiGroups: [''], resources: [pods/exec], verbs: [get, create] }
  - { apiGroups: [''], resources: [services], verbs: {{ if .ports }}{{ toJson $manage }}{{ else }}[list]{{ end }} }
  - { apiGroups: [''], resources: [secrets], verbs: {{ if .registryAuth }}{{ toJson $manage }}{{ else }}[list]{{ end }} }
  {{- if .claims }}
  - { apiGroups: [''], resources: [persistentvolumeclaims], verbs: [get] }
  {{- end }}
  {{- if or .ports .registryAuth }}
  - { apiGroups: [''], resources: [pods/finalizers], verbs: [update] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: {{ quote $role }}, namespace: {{ quote .name }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ quote $role }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote $.Release.Namespace }} }
{{- end }}
