# yaml-language-server: $schema=.leasehold.schema.json
# Defaults for "leasehold run" and "leasehold warmup" in this repository. Flags win.

sync: true

# backend: ec2
# type: c7i.2xlarge
# image: ubuntu-24.04
# ttl: 2h
# idle: 10m
# exclude: ['*.mp4', /fixtures/large]
# env:
#   CI: 'true'
#   NPM_TOKEN: # Without a value, your own is forwarded once you approve it.

# jobs:
#   test: # leasehold run --job test
#     run: npm ci && npm test
#     download: [coverage]
