# This workflow has not yet run on GitHub.
name: govulncheck

on:
  schedule:
    - cron: "17 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4.2.2
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5.5.0
        with:
          go-version: "1.27.5" # as in the Dockerfile
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
