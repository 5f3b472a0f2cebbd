# Required: the image that you built from the Dockerfile and pushed.
image:
  repository: ''
  tag: ''
  pullPolicy: IfNotPresent
imagePullSecrets: []

# More than one needs a database.
replicas: 1

# A Secret with a PostgreSQL URL. Without it, one replica keeps a SQLite database on a volume.
database:
  existingSecret: ''
  key: url

# A Secret with the first admin token: "lhx_" and at least 43 random characters. Required with a database.
adminToken:
  existingSecret: ''
  key: token

# The volume for SQLite. Use block storage: SQLite's locks are unreliable on network file systems.
persistence:
  existingClaim: ''
  storageClass: null
  size: 5Gi

# The content of leasehold.yml. It is stored in a ConfigMap, so put secrets in env or envFrom.
config: {}

# As in a container: cloud credentials, sweep settings and files.
env: []
envFrom: []
volumes: []
volumeMounts: []

# The existing namespaces of kubernetes backends. The service account gets a Role in each.
# Set ports or registryAuth if the backend sets ports or registryAuthFile. Example: [{ name: leases, ports: true }]
# Set claims if its podOverlay has an ephemeral volume.
leaseNamespaces: []

# The controller for the GitHub Actions runners in config.runners; see docs/guide/runners.md.
runners:
  enabled: false
  # Required: a Secret with a Leasehold token of the role user.
  token:
    existingSecret: ''
    key: token
  # A Secret with the App's key or a GitHub token. It is mounted at /run/github.
  githubSecret: ''
  env: []
  # Metrics are on port 7401.
  podAnnotations: {}
  resources:
    requests: { cpu: 100m, memory: 256Mi }

serviceAccount:
  # For a cloud's workload identity. On AKS, also set the label azure.workload.identity/use: "true" in podLabels.
  annotations: {}

service:
  type: ClusterIP
  port: 7400
  annotations: {}

# With a host, an Ingress is created, and config.publicUrl defaults to https://HOST.
ingress:
  host: ''
  className: ''
  # Empty: the ingress controller's default certificate.
  tlsSecret: ''
  annotations: {}

# On OpenShift, ids that are left at 10001 are omitted, so that the cluster assigns them. Null removes a field.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  # Otherwise every start would make the data folder's private files readable by the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }

resources:
  requests: { cpu: 100m, memory: 256Mi }
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
