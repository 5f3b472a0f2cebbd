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

# install: # Runs after a sync, if the command or one of the files has changed.
#   run: npm ci
#   files: [package-lock.json]

jobs:
  hello: # leasehold run --job hello
    run: uname -a
#   test: # leasehold run --job test
#     run: npm test --
#     download: [coverage]
