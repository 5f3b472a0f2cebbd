# Runs the tests on a leased machine. Replace OWNER/leasehold@REF with the repository and commit of your copy of Leasehold.
name: Test
on: push

jobs:
  test:
    runs-on: ubuntu-latest
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v5
      - uses: OWNER/leasehold@REF
        with:
          url: https://leasehold.example.com
          backend: aws
          labels: run=${{ github.run_id }}
          sync: true
          run: make test
          download: reports
