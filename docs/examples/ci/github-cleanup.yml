# Deletes every expired direct server in a Hetzner project. Replace OWNER/leasehold and REF with your copy of Leasehold and its commit.
name: Clean up
on:
  schedule:
    - cron: '17 * * * *'
  workflow_dispatch:
concurrency: leasehold-cleanup

jobs:
  cleanup:
    runs-on: ubuntu-latest
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v5
        with:
          repository: OWNER/leasehold
          ref: REF
      # The first run installs the dependencies.
      - run: bin/leasehold --version
      # This searches the default regions. For others, run "leasehold backend add" first.
      - run: bin/leasehold cleanup --overdue --adopt-expired --provider hetzner
        env:
          HCLOUD_TOKEN: ${{ secrets.HCLOUD_TOKEN }}
