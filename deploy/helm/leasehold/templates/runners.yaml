{{- if .Values.runners.enabled }}
{{- $coordinator := include "leasehold.name" . }}
{{- $name := printf "%s-runners" $coordinator }}
{{- /* Another name than the coordinator's, so that its Service and Deployment do not select this pod. */}}
{{- $labels := dict "app.kubernetes.io/name" "leasehold-runners" "app.kubernetes.io/instance" .Release.Name }}
{{- $metadata := dict "name" $name "namespace" .Release.Namespace "labels" $labels }}
{{- $secret := required "runners.token.existingSecret is required: a Secret with a Leasehold token of the role user" .Values.runners.token.existingSecret }}
{{- if not .Values.config.runners }}
{{- fail "runners.enabled is set, but config.runners declares no set. See docs/guide/runners.md" }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata: {{ toJson $metadata }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{ toJson $metadata }}
spec:
  accessModes: [ReadWriteOnce]
  {{- if kindIs "string" .Values.persistence.storageClass }}
  storageClassName: {{ quote .Values.persistence.storageClass }}
  {{- end }}
  resources:
    requests: { storage: 1Gi }
---
apiVersion: apps/v1
kind: Deployment
metadata: {{ toJson $metadata }}
spec:
  # GitHub allows one session for each set.
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ merge (deepCopy $labels) .Values.podLabels | toJson }}
      annotations: {{ merge (dict "checksum/config" (include "leasehold.config" . | sha256sum)) .Values.runners.podAnnotations | toJson }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: {{ not (empty .Values.leaseNamespaces) }}
      enableServiceLinks: false
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      securityContext: {{ include "leasehold.security" . }}
      containers:
        - name: runners
          image: {{ include "leasehold.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [runners, --metrics-host=0.0.0.0, --metrics-port=7401]
          ports:
            - { name: metrics, containerPort: 7401 }
          env:
            - { name: LEASEHOLD_DATA, value: /var/lib/leasehold/data }
            - { name: HOME, value: /home/leasehold }
            - { name: LEASEHOLD_URL, value: "http://{{ $coordinator }}:{{ .Values.service.port }}" }
            - name: LEASEHOLD_TOKEN
              valueFrom:
                secretKeyRef: { name: {{ quote $secret }}, key: {{ quote .Values.runners.token.key }} }
            {{- range .Values.runners.env }}
            - {{ toJson . }}
            {{- end }}
          livenessProbe: { httpGet: { path: /metrics, port: metrics }, timeoutSeconds: 5, failureThreshold: 6 }
          resources: {{ toJson .Values.runners.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/leasehold }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/leasehold }
            {{- if .Values.runners.githubSecret }}
            - { name: github, mountPath: /run/github }
            {{- end }}
      volumes:
        - { name: data, persistentVolumeClaim: { claimName: {{ $name }} } }
        - { name: tmp, emptyDir: {} }
        - { name: config, configMap: { name: {{ $coordinator }} } }
        {{- if .Values.runners.githubSecret }}
        - { name: github, secret: { secretName: {{ quote .Values.runners.githubSecret }}, defaultMode: 0440 } }
        {{- end }}
{{- $role := printf "%s:%s" .Release.Namespace $name }}
{{- range .Values.leaseNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: {{ quote $role }}, namespace: {{ quote .name }} }
rules:
  - { apiGroups: [''], resources: [pods], verbs: [get] }
  - { apiGroups: [''], resources: [pods/exec], verbs: [get, create] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: {{ quote $role }}, namespace: {{ quote .name }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ quote $role }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote $.Release.Namespace }} }
{{- end }}
{{- end }}
