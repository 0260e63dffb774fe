# This workflow has not yet run on GitHub. .ci/run itself is tested on Debian 12.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4.2.2
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5.5.0
        with:
          go-version: "1.26.8" # as in the Dockerfile
      - uses: actions/cache@v4.2.3
        with:
          key: tools-${{ hashFiles('integration/tools.mk', 'integration/**/go.sum', 'integration/**/requirements.txt', 'integration/**/pom.xml', 'integration/**/package-lock.json', 'integration/**/*.java') }}
          path: ~/.cache/firn-ci-tools
      # Root installs the missing programs, and creates the network namespaces of `make faults`.
      - run: sudo env "PATH=$PATH" "HOME=$HOME" .ci/run
      - if: always() # so that the caches can be saved
        run: sudo chown -R "$USER" ~/.cache ~/go
