# yaml-language-server: $schema=./leasehold.schema.json
#
# Leasehold's configuration. Flags and LEASEHOLD_* variables override it.
# Check it with "leasehold admin config". "serve" reads it when it starts.
# Keep secrets out of this file: name a variable or a file that holds them.

## The coordinator. To accept remote clients, listen on 0.0.0.0 behind a TLS-terminating proxy.
# host: 127.0.0.1
# port: 7400
# publicUrl: https://leasehold.example.org

## The SQLite database is in the data folder. For PostgreSQL, set LEASEHOLD_DATABASE_URL.
# data: /var/lib/leasehold

## By default the first start creates the backend "local", which runs boxes on the coordinator's machine.
# localBackend: false

## Where boxes are created. The key is NAME or PROJECT/NAME. Removing an entry deletes nothing.
# backends:
#   ec2:
#     provider: aws
#     default: true
#     config:
#       regions: [eu-west-1]
#   web/pods:
#     provider: kubernetes
#     config:
#       namespace: boxes

## Warm pools. Their machines cost money while they wait.
# fleets:
#   warm:
#     backend: ec2
#     size: 2
#     ttl: 2h

## Whether orphans are reported or deleted, how often accounts are listed, and how long an orphan waits.
# sweeps:
#   mode: report
#   interval: 1h
#   grace: 15m

## Projects and their limits.
# projects:
#   web:
#     monthlyCap: 500
#     currency: USD
#     maxTtl: 8h
#     allowRetain: false

## Where events are sent: slack, webhook or sentry.
# notifications:
#   team:
#     type: slack
#     urlEnv: SLACK_WEBHOOK_URL

## Limits on live leases, and on deletions by sweeps without approval.
# maxLeasesPerProject: 100
# maxLeasesPerOwner: 20
# limitPerSweep: 10
