# golangci-lint, the version pinned in integration/tools/lint: `make lint`. What the rules of docs/internals/testing.md and
# CONTRIBUTING.md can have checked is checked here; who may import whom is checked by internal/testing/lint.
version: "2"

run:
  timeout: 45m
  modules-download-mode: readonly

formatters:
  enable:
    - gofmt
    - goimports
  settings:
    goimports:
      local-prefixes:
        - github.com/firnlog/firn

linters:
  default: none
  enable:
    - bodyclose
    - copyloopvar
    - durationcheck
    - errcheck
    - errorlint
    - forbidigo
    - funlen
    - gochecknoinits
    - gocritic
    - gocyclo
    - gosec
    - govet
    - ineffassign
    - lll
    - makezero
    - misspell
    - noctx
    - nolintlint
    - revive
    - rowserrcheck
    - sloglint
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usestdlibvars
    - wastedassign

  settings:
    errcheck:
      # An error that is dropped on purpose is assigned to _; a deferred Close of what was only read needs no ceremony.
      exclude-functions:
        - (io.Closer).Close
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (hash.Hash).Write
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    errorlint:
      comparison: false # io.EOF and sentinels of a package's own, straight from where they are made
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^fmt\.Print(f|ln)?$
          msg: "results go to the io.Writer that was handed in, messages to the logger"
        - pattern: ^rand\.(Int|IntN|Int64|Float64|Perm|Shuffle|Uint64|N)$
          pkg: ^math/rand(/v2)?$
          msg: "randomness is a seeded *rand.Rand that was handed in, so that a seed replays"
    funlen:
      lines: 70
      statements: -1
      ignore-comments: true
    gocritic:
      disabled-checks:
        - ifElseChain # a switch is not always clearer
        - singleCaseSwitch
    gocyclo:
      min-complexity: 20
    gosec:
      excludes:
        - G104 # errcheck does it better
        - G115 # a codec converts integers all day; bounds are checked where input comes in
        - G204 # the tests start programs
        - G301 # a directory's mode is the operator's umask
        - G302
        - G304 # a broker opens the files it is told to
        - G306
        - G401 # MD5 and SHA-1 where a protocol asks for them
        - G404 # randomness is seeded, so that it replays
        - G501
        - G505
    govet:
      enable-all: true
      disable:
        - inline
        - fieldalignment # fields stand in the order in which they are understood
        - shadow # err is shadowed as everywhere in Go
    lll:
      line-length: 120
      tab-width: 1
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: argument-limit
          arguments: [6]
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: exported
          arguments: [disableStutteringCheck]
        - name: function-result-limit
          arguments: [4]
        - name: identical-branches
        - name: increment-decrement
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
    sloglint:
      no-global: all
    staticcheck:
      checks:
        - all
        - -ST1000 # revive asks for package comments
        - -ST1003 # Kafka writes ApiVersions
        - -ST1005 # an error may begin with the name of a type or setting
        - -ST1022 # nor need a constant's begin with its name
        - -QF1001 # De Morgan is a matter of taste
        - -QF1008 # so is naming an embedded field

  exclusions:
    generated: strict
    rules:
      - path: _test\.go
        linters:
          - bodyclose
          - errcheck
          - errorlint
          - forbidigo
          - funlen
          - gocritic
          - gocyclo
          - gosec
          - lll # tables
          - makezero
          - noctx
          - unparam
      - path: _test\.go
        linters: [revive]
        text: "^(exported|argument-limit|function-result-limit)"
      - path: _test\.go
        linters: [staticcheck]
        text: SA1004 # a nanosecond of a bubble
      # One comment may stand for a group of constants.
      - linters: [revive]
        text: comment on exported const
      # Encoders append to a slice, whoever calls them.
      - linters: [unparam]
        text: dst. always receives|dst always receives
      - path: ^integration/|^tiering/objectstore/objectstoretest/
        linters: [funlen, gocyclo, gosec, noctx]
      # Tables.
      - path: ^internal/settings/broker_
        linters: [funlen]
      # The command line prints.
      - path: ^cmd/
        linters: [forbidigo]
        text: fmt\.Print

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
