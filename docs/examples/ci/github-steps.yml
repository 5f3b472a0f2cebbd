# Uses one box for several steps. Replace OWNER/leasehold@REF with the repository and commit of your copy of Leasehold.
name: Benchmark
on: workflow_dispatch

jobs:
  benchmark:
    runs-on: ubuntu-latest
    timeout-minutes: 170
    steps:
      - uses: actions/checkout@v5
      - id: box
        uses: OWNER/leasehold@REF
        with:
          url: https://leasehold.example.com
          token: ${{ secrets.LEASEHOLD_TOKEN }}
          fleet: ci
          ttl: 3h
      - name: Build on the box
        shell: leasehold-shell {0} --sync --env NPM_TOKEN
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          npm ci
          npm run build
      - name: Measure on the box, then print the result on the runner
        env:
          LEASE: ${{ steps.box.outputs.id }}
        run: |
          leasehold-run --download result.json --download-to out -- npm run bench
          echo "Measured on $LEASE:"
          cat out/result.json
