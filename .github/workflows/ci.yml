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
          go-version: "1.27.5" # as in the Dockerfile
      - uses: actions/setup-python@v6.0.0
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v6.0.0
        with:
          node-version: "26"
      - uses: actions/setup-java@v5.0.0
        with:
          distribution: temurin
          java-version: "25"
      - name: Install Maven 3.10
        working-directory: ${{ runner.temp }}
        run: |
          mvn --batch-mode --quiet dependency:copy -Dartifact=org.apache.maven:apache-maven:3.10.3:tar.gz:bin -DoutputDirectory=.
          tar -xzf apache-maven-3.10.3-bin.tar.gz
          echo "$PWD/apache-maven-3.10.3/bin" >>"$GITHUB_PATH"
      - uses: actions/cache@v4.2.3
        with:
          key: tools-${{ hashFiles('.python-version', 'integration/tools.mk', 'integration/**/go.sum', 'integration/**/requirements.txt', 'integration/**/pom.xml', 'integration/**/package-lock.json', 'integration/**/*.java') }}
          path: ~/.cache/firn-ci-tools
      # Root installs the missing programs, and creates network namespaces for some tests.
      - run: sudo env "PATH=$PATH" "HOME=$HOME" .ci/run
      - if: always() # so that the caches can be saved
        run: sudo chown -R "$USER" ~/.cache ~/go
