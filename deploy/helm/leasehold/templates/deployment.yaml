{{- $name := include "leasehold.name" . }}
{{- $postgres := .Values.database.existingSecret }}
{{- if and (gt (int .Values.replicas) 1) (not $postgres) }}
{{- fail (printf "replicas is %d, but SQLite allows only one. Set database.existingSecret to a Secret with a PostgreSQL URL" (int .Values.replicas)) }}
{{- end }}
{{- if and $postgres (not .Values.adminToken.existingSecret) }}
{{- fail "adminToken.existingSecret is required with a database, because a generated token would be lost with its pod" }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "leasehold.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  strategy:
    {{- if $postgres }}
    type: RollingUpdate
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
    {{- else }}
    type: Recreate
    {{- end }}
  selector:
    matchLabels: {{- include "leasehold.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "leasehold.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations: {{- merge (dict "checksum/config" (include "leasehold.config" . | sha256sum)) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: {{ not (empty .Values.leaseNamespaces) }}
      enableServiceLinks: false
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity: {{ toJson .Values.affinity }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "leasehold.selector" . | nindent 14 }}
      securityContext: {{ include "leasehold.security" . }}
      containers:
        - name: leasehold
          image: {{ include "leasehold.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          ports:
            - { name: http, containerPort: 7400 }
          env:
            # A subfolder, because the volume's root belongs to root and the data folder must be private.
            - { name: LEASEHOLD_DATA, value: /var/lib/leasehold/data }
            # The configuration is found through the home folder, which a user id other than the image's does not have.
            - { name: HOME, value: /home/leasehold }
            # Keeps commands in the pod from falling back to direct mode.
            - { name: LEASEHOLD_URL, value: "http://127.0.0.1:7400" }
            {{- if $postgres }}
            - name: LEASEHOLD_DATABASE_URL
              valueFrom:
                secretKeyRef: { name: {{ quote $postgres }}, key: {{ quote .Values.database.key }} }
            {{- end }}
            {{- if .Values.adminToken.existingSecret }}
            - { name: LEASEHOLD_ADMIN_TOKEN_FILE, value: /run/leasehold/admin.token }
            {{- end }}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
          envFrom: {{ toJson .Values.envFrom }}
          # Migrations run before the port opens.
          startupProbe: { httpGet: { path: /v1/health, port: http }, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 300 }
          livenessProbe: { httpGet: { path: /v1/health, port: http }, timeoutSeconds: 5, failureThreshold: 6 }
          readinessProbe: { httpGet: { path: /v1/ready, port: http }, periodSeconds: 5, timeoutSeconds: 5 }
          {{- if $postgres }}
          # Keeps serving until the pod has left the service's endpoints.
          lifecycle: { preStop: { sleep: { seconds: 5 } } }
          {{- end }}
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/leasehold }
            - { name: tmp, mountPath: /tmp }
            - { name: config, mountPath: /etc/leasehold }
            {{- if .Values.adminToken.existingSecret }}
            - { name: admin-token, mountPath: /run/leasehold }
            {{- end }}
            {{- range .Values.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: data
          {{- if $postgres }}
          emptyDir: {}
          {{- else }}
          persistentVolumeClaim: { claimName: {{ .Values.persistence.existingClaim | default $name | quote }} }
          {{- end }}
        - { name: tmp, emptyDir: {} }
        - { name: config, configMap: { name: {{ $name }} } }
        {{- if .Values.adminToken.existingSecret }}
        - name: admin-token
          secret:
            secretName: {{ quote .Values.adminToken.existingSecret }}
            items: [{ key: {{ quote .Values.adminToken.key }}, path: admin.token }]
            defaultMode: 0440
        {{- end }}
        {{- range .Values.volumes }}
        - {{ toJson . }}
        {{- end }}
