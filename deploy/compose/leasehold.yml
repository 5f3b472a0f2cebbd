# Settings of the coordinator: see docs/reference/configuration.md. Apply changes with "docker compose restart leasehold".
#
# backends:
#   cloud: { provider: aws, default: true, config: { regions: [eu-west-1] } }
