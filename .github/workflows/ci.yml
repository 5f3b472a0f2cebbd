name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  tests:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        shard: [1/4, 2/4, 3/4, 4/4]
    timeout-minutes: 90
    # .ci/run needs root on Debian, and starts Docker Engines and a cluster of its own. Their storage cannot be on an overlay file system.
    container:
      image: node:24-bookworm
      options: --privileged --init --cgroupns=host --volume /tmp
    steps:
      - uses: actions/checkout@v5
        with:
          # Some tests run earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Merge tier
        if: github.event_name != 'schedule'
        run: .ci/run ${{ matrix.shard }}
      - name: Release tier
        if: github.event_name == 'schedule'
        run: npm run test:release -- --shard=${{ matrix.shard }}

  # The tests have only run on Linux, so a failure here does not fail the workflow.
  macos:
    runs-on: macos-latest
    continue-on-error: true
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      # GitHub sets CI, which would select the merge tier.
      - name: Quick tier
        run: CI=false npm test
