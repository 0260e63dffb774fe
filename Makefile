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
# What `make race` tests. All of it by default; `make compat` looks where goroutines meet, which is what time allows.
RACE ?= $(IN_PROCESS)
RACE_COMPAT := ./broker/coordinator ./broker/purgatory ./broker/replica ./broker/server ./broker/txn
# Patterns for the names of tests, separated by spaces. Each must match a test that the target runs.
TESTS ?= .
# The suite whose slow tests run: gate, compat or release. All three by default.
SUITE ?=
# The order of goroutines in fake time. The three suites use 0, and `make explore` others.
SCHEDULE ?= 0

# $(call packages-with,PATTERN) lists the packages with a line of a test file that starts so. It does not use git, which
# fails in a source archive and in another user's checkout.
packages-with = $(addprefix ./,$(sort $(dir $(shell grep -rl --include='*_test.go' '^$1' $(filter-out bin,$(wildcard *))))))
# The packages whose slow tests run in fake time, so that a lack of CPU cannot fail them. The others have real deadlines.
# The largest of each kind start first, so that none of them runs alone at the end.
FAKE_TIME := $(addsuffix /,$(addprefix ./integration/,backup link) $(SCENARIOS) \
	$(addprefix ./integration/,scale readreplica wide simulation) ./table/export ./table/maintain ./tiering)
LARGEST := $(patsubst %,./integration/%/,upgrade tables process clients differential) ./cmd/firn/
REAL_TIME = $(LARGEST) $(filter-out $(LARGEST) $(FAKE_TIME) ./integration/faults/,$(call packages-with,//go:build.*integration))
# $(call slow-packages,PACKAGES,DEFAULT SUITE) leaves out the packages in which no test names another suite that is asked for.
slow-packages = $(or $(PACKAGES),$(if $(filter-out $2,$(SUITE)),$(filter $(call packages-with,//suite:$(SUITE)),$1),$1))
# $(call slow-tests,PACKAGES,BUILD FLAGS,SUITE FLAGS) lets integration/suite choose among the tests of the packages. It
# first checks that there is something to run, because go test would report nothing as a success.
slow-tests = $(BIN)/suite -suite=$(SUITE) '-tests=$(value TESTS)' $3 \
	  -check $$($(GO) list -e -find -tags integration -f '{{.Dir}}' $1); \
	$(GO) test $2 -vet=off -count=1 -timeout 60m \
	  -exec '$(BIN)/suite -suite=$(SUITE) "-tests=$(value TESTS)" -root=$(CURDIR) $3' $1 $(ARGS)
# Reads file names, and prints the names of their tests.
TEST_NAMES := xargs grep -ohE '^func (Test|Fuzz|Example)[[:alnum:]_]*' | cut -c 6- | sort -u

# $(call select,PACKAGES,PATTERNS) gives go test the tests that match any of the patterns. It stops make if a pattern
# matches none, which go test would report as a success.
select = $(call require-tests,$1,$2)$1 -run '$(subst $() ,|,$(strip $2))'
require-tests = $(foreach pattern,$(call unmatched,$1,$2),$(error no test in $1 matches $(pattern)))
unmatched = $(shell names=$$(find $$($(GO) list -e -find -f '{{.Dir}}' $1) -maxdepth 1 -name '*_test.go' | $(TEST_NAMES) || true); \
	for pattern in $(2:%='%'); do grep -qE "$${pattern%%/*}" <<<"$$names" || echo "$$pattern"; done)

# $(STEP)-TARGET NAME COMMAND times a step, and continues if it fails. Without a command it prints the summary, and fails if
# a step has.
STEPS := $(CURDIR)/.cache/steps
STEP := .ci/step $(STEPS)

##@ Suites

.PHONY: check
check: test ## the gate: the quick tests, the scenarios, 20 seeds and a few real processes; needs Go and kcat
	@$(MAKE) check-rest

.PHONY: check-rest
check-rest: export FIRN_CI := 1
check-rest:
	@rm -f $(STEPS)-$@ $(STEPS)-$@.cpu
	@$(STEP)-$@ scenarios $(MAKE) scenarios SUITE=gate CPU_LOG=$(STEPS)-$@.cpu
	@$(STEP)-$@ simulate $(MAKE) simulate SEEDS=20 TIMEOUT=15m
	@$(STEP)-$@ real-time $(MAKE) real-time SUITE=gate
	@echo "=== The gate's twenty slowest scenarios, in CPU time. One above two seconds needs //suite:compat"
	@sort -rn $(STEPS)-$@.cpu | sed -n 1,20p
	@$(STEP)-$@

COMPAT_TOOLS := build suite versitygw gopeers python iceberg iceberg-servlet node java console-tools \
	$(TOOLS)/golangci-lint $(TOOLS)/helm

# Tests of real processes often wait. The steps that have no real deadlines use that time, at the lowest priority.
.PHONY: compat compat-foreground compat-background
compat: export FIRN_CI := 1
compat: ## stage two: the linter, an S3 server, other clients, tables, the console, slower scenarios and some races
	@rm -f $(STEPS)-compat
	@$(STEP)-compat tools $(MAKE) -j 2 test-patterns $(COMPAT_TOOLS)
	@$(STEP)-compat race $(MAKE) race RACE="$(RACE_COMPAT)"
	@$(MAKE) -j 2 compat-foreground compat-background
	@$(STEP)-compat

compat-foreground:
	@$(STEP)-compat real-time $(MAKE) real-time SUITE=compat
	@$(STEP)-compat console $(MAKE) console

compat-background:
	@$(STEP)-compat 'scenarios (background)' nice -n 19 $(MAKE) scenarios SUITE=compat
	@$(STEP)-compat 'lint (background)' nice -n 19 $(MAKE) lint
	@$(STEP)-compat 'packaging (background)' nice -n 19 $(MAKE) check-packaging

RELEASE_CHECKS := 'scenarios SUITE=release' 'real-time SUITE=release' race-sample faults upgrades breakages explore \
	long-packaging

.PHONY: release-checks
release-checks: export FIRN_CI := 1
release-checks: $(COMPAT_TOOLS) ## stage three, before a release: the slowest tests, faults, upgrades, breakages, new seeds and packages
	@rm -f $(STEPS)-$@
	@for check in $(RELEASE_CHECKS); do $(STEP)-$@ "$$check" $(MAKE) $$check; done
	@$(STEP)-$@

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

.PHONY: suite
suite:
	@$(GO) build -o $(BIN)/suite ./integration/suite

# They share the build of the simulation.
.PHONY: scenarios
scenarios: suite ## run the slow tests in fake time (PACKAGES= TESTS=pattern SUITE= SCHEDULE= ARGS=-v)
	@flags=$$($(SIMULATE) -print-build-flags); \
	  $(call slow-tests,$(call slow-packages,$(FAKE_TIME),gate),$$flags,-fake-time -schedule=$(SCHEDULE) -cpu-log=$(CPU_LOG))

.PHONY: real-time
real-time: build suite $(if $(filter gate,$(SUITE)),,versitygw gopeers) ## run the other slow tests, with real processes and clients (PACKAGES= TESTS= SUITE=; FIRN_CI=1 fails on a missing tool)
	@$(call slow-tests,$(call slow-packages,$(REAL_TIME),compat),-tags integration)

.PHONY: integration
integration: real-time scenarios ## run the slow tests of all three suites

# The clock gives each run seeds and a schedule that no earlier one has had.
.PHONY: explore
explore: FOR ?= 20m
explore: ## look for new faults: run the scenarios with a new schedule, and simulate new seeds (FOR=20m)
	@rm -f $(STEPS)-$@
	@fresh=$$(date +%s); \
	  $(STEP)-$@ "scenarios with schedule $$fresh" $(MAKE) scenarios SCHEDULE=$$fresh; \
	  $(STEP)-$@ "seeds from $${fresh}000" $(MAKE) simulate FIRST=$${fresh}000 FOR=$(FOR)
	@$(STEP)-$@

FAULTS = $(GO) test -tags integration -count=1 -v ./integration/faults

# The test judges how long writes pause, so nothing else runs beside it.
.PHONY: faults
faults: build python ## test three processes under packet loss, SIGSTOP, and hung or full disks; needs root, ip and strace
	$(FAULTS) -timeout 15m

# The first needs several processors. The second counts bytes, to which the race detector adds.
RACE_SKIP := TestPassesRunInTheBackground TestAChangeCostsNoMoreInALargeCluster

# The tests get one processor, and internal/system/lowpriority adds none under the detector. It finds races that way, too.
.PHONY: race
race: ## run tests with the race detector (RACE=packages TESTS=names); needs a C compiler
	CGO_ENABLED=1 $(GO) test -race -tags integration -vet=off -cpu 1 -timeout 35m -skip '^($(subst $() ,|,$(RACE_SKIP)))$$' \
	  $(call select,$(RACE),$(TESTS))

.PHONY: race-sample
race-sample: SUITE := race
race-sample: suite ## run the tests of whole nodes, and the scenarios with //suite:race, with the race detector
	$(MAKE) race RACE="./node ./metastore/raftlog ./integration"
	export CGO_ENABLED=1; $(call slow-tests,$(call slow-packages,$(FAKE_TIME)),-race -tags integration -cpu 1)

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
	$(GO) test -count=1 $(call select,./internal/testing/lint,^TestTheSettingsReferenceIsCurrent$$) -args -rewrite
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
	$(call require-tests,./compaction ./node,$(RACE_SKIP))
	$(MAKE) --dry-run $(LONG_PARTS) soak references released-data >/dev/null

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
