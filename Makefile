# Start with the two commands of the README. This file has the everyday targets, and includes the others.
# `make help` lists them all.
# Everything that is downloaded is pinned: go.mod, integration/tools, integration/clients.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# Built and downloaded files, which git ignores. FIRN_TOOLS names a directory that keeps the tools between checkouts.
BIN := $(CURDIR)/bin
TOOLS := $(or $(FIRN_TOOLS),$(BIN)/tools)
CACHE := $(or $(FIRN_TOOLS),$(CURDIR)/.cache)
# The console's sources and tests import from this path.
CONSOLE := $(CURDIR)/.cache/console

# Every target builds with the flags of the README's commands, so that each warms Go's cache for the others, also in
# another directory. Only the race detector and the runtime overlay need builds of their own.
GO ?= go
export CGO_ENABLED := 0
export GOFLAGS := $(filter-out -trimpath,$(shell $(GO) env GOFLAGS)) -trimpath

# Not 3.15, for which lz4 and PyIceberg have no builds yet.
PYTHON ?= python$(shell cat .python-version)
MVN ?= mvn
NPM ?= npm

# A duration, or a number of runs such as 100000x.
FUZZTIME ?= 20s
# The scenarios of one cluster in fake time.
SCENARIOS := ./integration $(addprefix ./integration/,replication restore tiered quorum recovery repair undo indexing groups \
	cleaner httpapi erasure security registry importing)
# The packages whose tests need no other program, even with the tag integration.
IN_PROCESS = $(shell $(GO) list ./... | grep -vE '/integration(/|$$)') $(SCENARIOS)
# What `make race` tests. All of it by default; `make ci` looks where goroutines meet, which is what time allows.
RACE ?= $(IN_PROCESS)
RACE_CI := ./broker/coordinator ./broker/purgatory ./broker/replica ./broker/server ./broker/txn
# `make race-sample` runs these scenarios, in which all parts work together.
RACE_SAMPLE := ClassicGroupSharesTopic ClientsReachHTTPEndpoints CompactionRewritesRemoteSegments \
	ConcurrentRegistrationsSurviveAFailOver ConsoleShowsAllTopicsAndTrafficOnEveryNode ConsumerGroupSharesTopic \
	CorruptReplicaIsReplacedWhileBrokerRuns LogDirectoryMovesUnderLoad MergeJoinsSmallObjectsThatSurviveRestore \
	QuotaIsSharedByConnectionsOfEntity ReassignmentUnderLoad ReplicationLosesNothingWhenLeadersCrash \
	RestoreNeedsOnlyTheBucket SASLUserIsDeletedUnderLoad SearchCoversAllPartitionsAndTiersFromAnyNode \
	TLSRenewsCertificatesAndRemovesCAUnderLoad TablesFollowTheLeaderOfPartitionZero \
	TieredReplicaLeadersCrashWithoutLoss TransactionEndsAlthoughLeadersCrash UploadMovesRecordsToBucketAndServesThem \
	VoterSetGrowsFromSingleNode
RACE_SAMPLE_PACKAGES = $(sort $(dir $(shell grep -l $(RACE_SAMPLE:%=-e '^func Test%') $(SCENARIOS:%=%/*_test.go))))
# Names of tests, or parts of them, for `make race`.
TESTS ?= .

# The packages with tests behind the tag integration, except that of `make faults`.
TAGGED = $(addprefix ./,$(sort $(dir $(shell git grep -l '^//go:build.*integration' -- '*_test.go' ':!integration/faults'))))
# Those of them that run in fake time, so that a lack of CPU cannot fail them. The others have real deadlines.
# The largest of each kind start first, so that none of them runs alone at the end.
FAKE_TIME := $(addsuffix /,$(addprefix ./integration/,backup link scale readreplica wide simulation) $(SCENARIOS) \
	./table/export ./table/maintain ./tiering)
LARGEST := $(patsubst %,./integration/%/,process clients upgrade) ./cmd/firn/ ./integration/tables/
REAL_TIME = $(LARGEST) $(filter-out $(LARGEST) $(FAKE_TIME),$(TAGGED))
# $(call tagged-tests,PACKAGES,BUILD FLAGS) runs the tests that `make test` leaves out.
tagged-tests = $(GO) test $2 -vet=off -count=1 -timeout 40m \
	-skip "^($$($(call untagged-tests,$1) | paste -s -d '|' -))$$" $1
# A name that also occurs in a file with a build constraint is not listed.
untagged-tests = comm -23 <(grep -L '^//go:build' $(1:%=%*_test.go) | $(TEST_NAMES)) \
	<(grep -l '^//go:build' $(1:%=%*_test.go) | $(TEST_NAMES))
# Reads file names, and prints the names of their tests.
TEST_NAMES := xargs grep -ohE '^func (Test|Fuzz|Example)[[:alnum:]_]*' | cut -c 6- | sort -u

# $(call select,PACKAGES,PATTERNS) gives go test the tests that match any of the patterns. It stops make if a pattern
# matches none, which go test would report as a success.
select = $(call require-tests,$1,$2)$1 -run '$(subst $() ,|,$(strip $2))'
require-tests = $(foreach pattern,$(call unmatched,$1,$2),$(error no test in $1 matches $(pattern)))
unmatched = $(shell names=$$(find $$($(GO) list -e -find -f '{{.Dir}}' $1) -maxdepth 1 -name '*_test.go' | $(TEST_NAMES) || true); \
	for pattern in $(2:%='%'); do grep -qE "$${pattern%%/*}" <<<"$$names" || echo "$$pattern"; done)

##@ Everyday

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^##@ /{printf "%s%s\n", gap, substr($$0, 5); gap = "\n"} \
	  /^[a-z-]+:.*## /{printf "  %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build bin/firn, a static binary
	$(GO) build -o $(BIN)/firn ./cmd/firn

.PHONY: test
test: ## run the quick tests, which need only Go
	$(GO) test ./...

.PHONY: integration real-time fake-time
integration: real-time fake-time ## run the slow tests: both of the following

real-time: build versitygw gopeers ## test the binary with an S3 server and third-party clients (FIRN_CI=1 fails on a missing tool)
	@$(call tagged-tests,$(REAL_TIME),-tags integration)
	$(GO) -C $(PROMQL) test -count=1 ./...

# They share the build of the simulation.
fake-time: ## run the scenarios and other slow tests in fake time
	@flags=$$($(SIMULATE) -print-build-flags); $(call tagged-tests,$(FAKE_TIME),$$flags)

FAULTS = $(GO) test -tags integration -count=1 -v ./integration/faults

# The test judges how long writes pause, so nothing else runs beside it.
.PHONY: faults
faults: build python ## test three processes under packet loss, SIGSTOP, and hung or full disks; needs root, ip and strace
	$(FAULTS) -timeout 15m

# Under the race detector the first takes six minutes, and TestOutageFillsDisk covers the same code. The second needs
# several processors. The third counts bytes, to which the detector adds.
RACE_SKIP := TestOutageLastsAnHour TestPassesRunInTheBackground TestAChangeCostsNoMoreInALargeCluster

# With several processors the detector of Go 1.26 crashes: two of them may fire timers of one synctest bubble at once, and
# share the detector's state for that. It finds races with one processor, too.
.PHONY: race
race: ## run tests with the race detector (RACE=packages TESTS=names); needs a C compiler
	CGO_ENABLED=1 $(GO) test -race -tags integration -vet=off -cpu 1 -timeout 35m -skip '^($(subst $() ,|,$(RACE_SKIP)))$$' \
	  $(call select,$(RACE),$(TESTS))

.PHONY: race-sample
race-sample: ## run the tests of whole nodes and a sample of the scenarios with the race detector
	$(MAKE) race RACE="./node ./metastore/raftlog"
	$(MAKE) race RACE="$(RACE_SAMPLE_PACKAGES)" TESTS="$(RACE_SAMPLE)"

BREAKAGES := $(shell sed -n 's/.*chosen == "\(.*\)"/\1/p' internal/breakage/enabled.go)
# A variable that is set becomes a flag of the runner, which has the defaults. docs/internals/simulation.md describes them.
SIMULATE_FLAGS := FIRST:first SEEDS:seeds FOR:for JOBS:jobs WITH:with WITHOUT:without BREAK:break TRACE:trace LOG:log \
	REPLAY:replay REDUCE:reduce FAILURES:failures REACH:reach COVER:cover TIMEOUT:timeout OVERLAY:overlay SIMULATOR:binary
simulate-flag = $(if $($(word 1,$1)),-$(word 2,$1)='$($(word 1,$1))')
SIMULATE = $(GO) run ./integration/simulation/runner -go $(GO) \
	$(foreach pair,$(SIMULATE_FLAGS),$(call simulate-flag,$(subst :, ,$(pair))))

.PHONY: simulate
simulate: ## simulate a cluster under random faults (SEEDS=count or FOR=5m, FIRST=seed, TRACE=file; see docs/internals/simulation.md)
	$(if $(filter-out $(BREAKAGES),$(BREAK)),$(error BREAK must be one of: $(BREAKAGES)))
	@$(SIMULATE) -- $(ARGS)

FUZZER := $(CACHE)/fuzz/test

# Go runs one fuzz target of one package at a time. The targets of a package share one build.
.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME (20s)
	@for package in $$(git grep -lE '^func Fuzz' -- '*_test.go' | xargs -n 1 dirname | sort -u); do \
	  $(GO) test -c -tags integration -vet=off -fuzz Fuzz -o $(FUZZER) ./$$package; \
	  for target in $$(cd $$package && $(FUZZER) -test.list '^Fuzz' | grep '^Fuzz'); do \
	    echo "fuzz $$package $$target"; \
	    (cd $$package && $(FUZZER) -test.run '^$$' -test.fuzz "^$$target\$$" -test.fuzztime $(FUZZTIME) \
	      -test.fuzzminimizetime 1x -test.fuzzcachedir $(CACHE)/fuzz/$$package); \
	  done; \
	done

.PHONY: references
references: ## regenerate the generated pages of docs/reference
	$(GO) test -count=1 $(call select,./internal/lint,^TestTheSettingsReferenceIsCurrent$$) -args -rewrite
	$(GO) test -count=1 $(call select,./cmd/firn,^TestTheCommandReferenceIsCurrent$$) -args -rewrite
	$(GO) test -count=1 $(call select,./node,^TestTheHTTPReferenceIsCurrent$$) -args -rewrite

.PHONY: lint
lint: $(TOOLS)/golangci-lint ## run gofmt, go vet and golangci-lint
	@unformatted=$$(git ls-files -z --cached --others --exclude-standard '*.go' | xargs -0 gofmt -l); \
	if [[ -n "$$unformatted" ]]; then echo "gofmt -w these files:"; echo "$$unformatted"; exit 1; fi
	$(GO) -C $(GOPEERS) vet ./...
	$(GO) -C $(PROMQL) vet ./...
	$(GO) -C $(BUNDLER) vet ./...
	GOGC=300 $(TOOLS)/golangci-lint run --build-tags integration,release,long ./...

# Checks the test names in the targets that CI does not run.
.PHONY: test-patterns
test-patterns:
	$(call require-tests,./integration/tiered ./compaction ./node,$(RACE_SKIP))
	$(MAKE) --dry-run $(LONG_PARTS) race-sample soak references released-data >/dev/null

# $(STEP) NAME COMMAND times a step, and continues if it fails. $(STEP) alone prints the summary, and fails if a step has.
STEPS := $(CURDIR)/.cache/steps
STEP := .ci/step $(STEPS)
CI_TOOLS := build versitygw gopeers python iceberg iceberg-servlet node java console-tools $(TOOLS)/golangci-lint

# Tests of real processes often wait. The steps that have no real deadlines use that time, at the lowest priority.
.PHONY: ci ci-foreground ci-background
ci: export FIRN_CPU_LOG := $(CURDIR)/.cache/scenarios
ci: ## run everything that CI runs after `make test`, and print the times of the steps and the slowest scenarios
	@rm -f $(STEPS) $(FIRN_CPU_LOG)
	@$(STEP) tools $(MAKE) -j 2 test-patterns $(CI_TOOLS)
	@$(STEP) race $(MAKE) race RACE="$(RACE_CI)" FIRN_CPU_LOG=
	@FIRN_CI=1 $(MAKE) -j 2 ci-foreground ci-background
	@FIRN_CI=1 $(STEP) faults $(MAKE) faults
	@echo "=== The twenty scenarios with the most CPU time"
	@sort -rn $(FIRN_CPU_LOG) | sed -n 1,20p
	@$(STEP)

ci-foreground:
	@$(STEP) real-time $(MAKE) real-time
	@$(STEP) console $(MAKE) console

ci-background:
	@$(STEP) 'fake-time (background)' nice -n 19 $(MAKE) fake-time
	@$(STEP) 'lint (background)' nice -n 19 $(MAKE) lint
	@$(STEP) 'simulate (background)' nice -n 19 $(MAKE) simulate SEEDS=40 TIMEOUT=15m

.PHONY: clean
clean: ## remove bin and .cache
	rm -rf bin .cache

##@ Console

BUNDLER := integration/tools/console
TSC := $(CONSOLE)/node_modules/.bin/tsc
PRETTIER := $(CONSOLE)/node_modules/.bin/prettier --print-width 120 --object-wrap collapse --log-level warn \
	'admin/console/source/**/*.{ts,tsx,css}' 'integration/console/*.js' '!**/vendor/**' '!**/view.ts'
# Each file has brokers and a browser of its own. Two run at once, since the one about the heap mostly waits.
JOURNEYS := LC_ALL=en_US.UTF-8 node --test --test-concurrency=2 --test-reporter=spec

.PHONY: console
console: build versitygw console-tools ## check the console's bundle and types, and run its browser tests (FIRN_CHROMIUM=program)
	$(GO) -C $(BUNDLER) test -count=1 .
	$(PRETTIER) --check || { echo "make console-format lays them out"; exit 1; }
	$(TSC) --noEmit -p admin/console/source
	$(TSC) --noCheck --module es2022 --outDir $(CONSOLE)/modules admin/console/source/{format,when}.ts
	$(JOURNEYS) integration/console/*.test.js
	$(JOURNEYS) integration/console/figures.js

.PHONY: console-format
console-format: console-tools ## format and bundle the console's sources
	$(PRETTIER) --write
	$(GO) generate ./admin/console

.PHONY: console-long
console-long: build console-tools ## check the console's heap after ten minutes of live messages
	FIRN_TAIL_SECONDS=600 $(JOURNEYS) integration/console/heap.test.js

.PHONY: console-picture
console-picture: build console-tools ## regenerate docs/console.png
	FIRN_PICTURE=$(CURDIR)/docs/console.png $(JOURNEYS) integration/console/demo.test.js

include integration/long.mk integration/tools.mk
