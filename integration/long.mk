# The targets that are too slow for CI. The Makefile in the root includes this file.

# The latest release, from which a cluster is upgraded node by node.
LATEST_RELEASE ?= b0b93ae9c
# Release 0.7, beside which the nodes of this tree must wait.
OLDER_RELEASE := 3c97c202
# The release whose data `make released-data` archives.
RELEASE ?= $(LATEST_RELEASE)
# How long `make soak` injects faults, the time between two of them, and their seed; 0 picks one.
SOAK_FOR ?= 1h
SOAK_INTERVAL ?= 1m
SOAK_SEED ?= 0
# The size of the topic of `make long-replay`.
REPLAY_MB ?= 5000
# The packages of the long-race targets.
RACE_LONG := $(SCENARIOS) ./tiering ./cmd/firn/export ./cmd/firn/importer
RACE_PARTS := ./node/... ./cluster/peers ./cluster/rebalance ./cluster/registration \
	./broker/api ./broker/group/... ./broker/share/... ./broker/storage ./broker/wire ./admin/... ./broker/auth/... \
	./broker/quota ./internal/security/keystore ./compaction ./internal/heavy \
	./internal/network ./internal/vfs ./metastore/... ./retention $(patsubst %/doc.go,./%,$(wildcard tiering/*/doc.go tiering/objectstore/*/doc.go))

##@ Long tests

LONG_PARTS := long-upgrades long-kills long-undo long-faults long-overload long-tables long-upserts long-packaging \
	long-configs long-console long-breakages long-seeds long-race long-fuzz long-iceberg-go long-erasure long-replicas \
	long-links long-timers long-disasters long-backup long-race-rest long-race-parts long-guards long-containers long-replay long-scale \
	long-years long-index long-eviction long-clouds

.PHONY: integration-long $(LONG_PARTS)
integration-long: ## run all long-* targets, which are too slow for CI; each takes up to 40 minutes on 2 cores
	@for part in $(LONG_PARTS); do $(MAKE) $$part; done

long-upgrades: upgrades ## same as upgrades

long-kills: build versitygw ## test three processes under kill -9 and dropped connections, ten minutes each
	$(GO) test -tags integration -count=1 -parallel 2 -timeout 20m \
	  $(call select,./integration/process,^TestReplicasLoseNothing) -args -faults-for 10m

long-guards: ## send the largest accepted requests of every API, and bound their memory
	$(GO) test -tags integration -count=1 -timeout 30m ./integration/guards -args -full-size

long-undo: build versitygw ## delete topics and records on three processes, and undo that under kill -9
	$(GO) test -tags integration -count=1 -timeout 20m -v \
	  $(call select,./integration/process,^TestUndoBringsBack) -args -undo-rounds 6

long-erasure: build versitygw ## erase keys on three processes with kill -9 in every state, and search all files for them
	FIRN_CI=1 $(GO) test -tags integration -count=1 -timeout 20m -v \
	  $(call select,./integration/process,^TestErasureLeavesNoMarker) -args -erase-rounds 4

long-replicas: build versitygw python java ## replay through three read replicas while they and their source are killed
	FIRN_CI=1 $(GO) test -tags integration -count=1 -timeout 30m -v \
	  $(call select,./integration/clients,^TestGroupsReplayThroughReadReplicas) -args -replica-rounds 3

long-replay: build versitygw python java ## replay 64 cold partitions with the Java consumer and librdkafka, from a broker and a read replica; kill firn replay into Apache Kafka, and into a Kafka Streams job (REPLAY_MB=5000)
	FIRN_CI=1 $(GO) test -tags integration,long -count=1 -timeout 40m -v \
	  $(call select,./integration/clients,^TestLongReplay) -args -replay-mb $(REPLAY_MB)

long-index: ## find ten records in a made-up terabyte with firn.index
	$(GO) test -tags integration,long -count=1 -timeout 10m -v $(call select,./integration/scale,^TestLongIndex)

long-scale: ## count the bytes and requests of replays over a grid of partitions, consumers, paces and batch sizes
	$(GO) test -tags integration -count=1 -timeout 30m -v ./integration/scale -args -full-grid
	$(GO) test -tags long -count=1 -timeout 10m -v -run TestCheckOfAMillionSegments ./tiering/restore

YEARS_PARTITIONS ?= 5000
long-years: ## compare an hour on three brokers and 5,000 partitions with a day and with seven years of history
	$(GO) test -tags integration -count=1 -timeout 90m -v $(call select,./integration/scale,^Test(AnHour|EveryPage)) \
	  -args -reference-pages -reference $(YEARS_PARTITIONS)

long-eviction: build versitygw ## write 5 GiB to three processes with disks of 1 GiB in memory, and replay it
	FIRN_CI=1 $(GO) test -tags integration,long -count=1 -timeout 30m -v \
	  $(call select,./integration/process,^TestLongSmallDisks)

long-links: build python java ## migrate from Apache Kafka: under kill -9, with SASL and ACLs, and with Kafka 2.4's API versions; leave with MirrorMaker
	FIRN_CI=1 $(GO) test -tags integration,long -count=1 -timeout 30m -v \
	  $(call select,./integration/clients,^TestLongLink ^TestLongMirrorMaker) -args -link-rounds 3

long-timers: ## test links and read replicas with the default intervals of background work
	$(GO) test -tags integration -count=1 -timeout 20m ./integration/link ./integration/readreplica -args -default-timers

long-disasters: build versitygw gopeers python node java iceberg spark ## restore three nodes under Kafka Streams, imports and exports; read across the gap with seven clients
	FIRN_CI=1 $(GO) test -tags integration,long -count=1 -timeout 30m -v \
	  $(call select,./integration/clients,^TestLong.*(RepeatedDisasters|GapOfARestore)$$)

long-backup: build versitygw java ## restore three nodes from the continuous backup under Kafka Streams, and require exact counts (FIRN_TEST_MINIO=binary)
	FIRN_CI=1 $(GO) test -tags integration,long -count=1 -timeout 20m -v \
	  $(call select,./integration/clients,^TestLongCountsAreExact)

long-faults: build python ## inject every fault of `make faults` and three more, twice on a broker and twice on the controller
	FIRN_CI=1 $(FAULTS) -timeout 40m -args -rounds 2

long-overload: build ## check that ten minutes of CPU overload cause no fencing and no election
	$(GO) test -tags integration,long -count=1 -timeout 20m $(call select,./integration/process,^TestLongCPUOverload)

long-tables: build versitygw python iceberg kafka-lib spark iceberg-spark iceberg-servlet $(CACHE)/release/1f846b96/firn $(CACHE)/release/15841790/firn ## kill export and import fifty times each; test Spark, Iceberg's Java library, and large tables
	FIRN_CI=1 $(GO) test -tags integration,long -count=1 -timeout 30m $(call select,./integration/tables,^TestLong) \
		-skip '$(LONG_UPSERTS)'

LONG_UPSERTS := ^TestLong(Upserts|Debezium)
long-iceberg-go: build ## read each kind of exported table with apache/iceberg-go
	$(GO) -C integration/tools/iceberg test -count=1 ./...

long-upserts: build iceberg kafka-lib debezium $(CACHE)/release/1f846b96/firn ## upsert 50 million keys within 300 MB; test Debezium, with Debian's postgresql-15
	FIRN_CI=1 $(GO) test -tags integration,long -count=1 -timeout 40m $(call select,./integration/tables,$(LONG_UPSERTS)) -v

long-packaging: ## run test-chart and test-packages
	$(MAKE) test-chart test-packages

long-clouds: build iceberg emulators ## test Azure Blob Storage and Google Cloud Storage on their emulators
	FIRN_CI=1 $(GO) test -tags integration,long -count=1 -timeout 30m $(call select,./integration/process,^TestLongClouds)

long-configs: kafka-lib ## check that Apache Kafka advertises the same listeners with other projects' configurations; needs root
	FIRN_CI=1 $(GO) test -tags integration,long -count=1 -timeout 30m $(call select,./integration/compose,^TestLong)

# The image builds have no network. They find their modules and compiled packages in this machine's caches.
long-containers: build versitygw iceberg $(CACHE)/containers/.installed $(CACHE)/testcontainers/.installed ## test the image, Compose, the quickstart and Testcontainers; needs root, Debian's docker.io, kcat, wget and micromamba
	$(GO) mod download
	GOBIN=$(CACHE)/containers/bin $(GO) install $$(grep -o 'github.com/minio/minio@.*' packaging/compose/minio/Dockerfile)
	FIRN_WEED=$(CACHE)/containers/bin/weed $(GO) test -tags integration,long -count=1 -timeout 40m -v ./integration/containers

long-console: ## same as console-long, but a missing browser is a failure
	FIRN_CI=1 $(MAKE) console-long

long-breakages: breakages ## same as breakages

long-seeds: ## simulate for 25 minutes, and require every rare path and the minimum coverage
	$(MAKE) simulate FOR=25m REACH=true COVER=true

long-race: ## run the race detector on the slowest packages: tests from A to K
	$(MAKE) race RACE="$(RACE_LONG)" TESTS='^Test[A-K]'

long-race-rest: ## run the race detector on the slowest packages: the other tests
	$(MAKE) race RACE="$(RACE_LONG)" TESTS='^Test[^A-K]|^Fuzz|^Example'

long-race-parts: ## run the race detector on the other concurrent packages
	$(MAKE) race RACE="$(RACE_PARTS)"

# A number of runs: with a duration go test fails now and then as its own time ends.
long-fuzz: ## run each fuzz target 2,000 times
	$(MAKE) fuzz FUZZTIME=2000x

.PHONY: soak
soak: build versitygw ## run three nodes with all features under a fault every minute, and check for leaks (SOAK_FOR=1h SOAK_INTERVAL=1m)
	FIRN_CI=1 $(GO) test -tags integration,long -count=1 -timeout 0 -v \
	  $(call select,./integration/process,^TestLongSoak) -args -soak-for $(SOAK_FOR) -soak-interval $(SOAK_INTERVAL) -soak-seed $(SOAK_SEED)

.PHONY: upgrades
upgrades: build $(CACHE)/release/$(OLDER_RELEASE)/firn $(CACHE)/release/$(LATEST_RELEASE)/firn ## upgrade the latest release under load and downgrade again, and start beside release 0.7 (LATEST_RELEASE=commit)
	$(GO) test -tags release -count=1 -timeout 40m ./integration/upgrade -args \
	  -latest-release $(CACHE)/release/$(LATEST_RELEASE)/firn -older-release $(CACHE)/release/$(OLDER_RELEASE)/firn

# This one needs five minutes of failed uploads and then a slow disk at one instant, so a scenario test detects it.
SCRIPTED_BREAKAGE := backup-compaction-does-not-wait
SCRIPTED_TEST = $(GO) test -vet=off -tags integration,breakages -count=1 -timeout 2m \
	  $(call select,./integration/backup,^TestCompactionWaitsForTheCopyOfARound$$)
SIMULATED_BREAKAGES = $(filter-out $(SCRIPTED_BREAKAGE),$(or $(BREAK),$(BREAKAGES)))

.PHONY: breakages
breakages: FOR ?= 5m
breakages: ## break each rule of internal/breakage in turn, and check that the simulation detects it
	$(if $(SIMULATED_BREAKAGES),@$(SIMULATE) -breakages '$(SIMULATED_BREAKAGES)' -- $(ARGS))
	$(if $(filter $(SCRIPTED_BREAKAGE),$(or $(BREAK),$(BREAKAGES))),$(SCRIPTED_TEST) && \
	  { FIRN_BREAK=$(SCRIPTED_BREAKAGE) $(SCRIPTED_TEST) || true; } | grep -e '--- FAIL')

.PHONY: invariants
invariants: ## run the tests with released buffers overwritten, to detect a use after release
	$(GO) test -tags invariants,integration -timeout 35m $(IN_PROCESS)

##@ Benchmarks

BENCH ?= .
BENCHTIME ?= 1s
COUNT ?= 6
SAVE ?=
BENCH_PACKAGES ?= ./broker/record ./broker/storage ./broker/wire ./broker/server
ROWS ?= goals
EFFORT ?= thorough
BLOCKS ?= 0
# A commit whose firn takes Apache Kafka's place.
BASE ?=
# Where figures go that do not belong into the docs.
BENCH_RESULTS = $(CACHE)/bench/$(if $(BASE),$(BASE),quick)
# Some 30 GB on the disk that is to be measured.
SCRATCH ?= $(CACHE)/bench

.PHONY: bench
bench: $(TOOLS)/benchstat ## run the hot path benchmarks and compare with a saved run (BENCH=pattern BENCHTIME= COUNT= SAVE=1)
	@mkdir -p $(CACHE)/bench
	$(GO) test -run '^$$' -bench '$(BENCH)' -benchtime $(BENCHTIME) -count $(COUNT) -benchmem $(BENCH_PACKAGES) \
	  | tee $(CACHE)/bench/new.txt
	@if [[ -n "$(SAVE)" ]]; then cp $(CACHE)/bench/new.txt $(CACHE)/bench/saved.txt; \
	  elif [[ -f $(CACHE)/bench/saved.txt ]]; then $(TOOLS)/benchstat $(CACHE)/bench/saved.txt $(CACHE)/bench/new.txt; \
	  else echo "make bench SAVE=1 saves a run to compare with"; fi

# The client has a processor of its own, 1; the brokers get 0. See docs/internals/testing.md.
.PHONY: bench-kafka
bench-kafka: $(if $(findstring rdkafka,$(ROWS))$(filter all,$(ROWS)),rdkafka)
bench-kafka: $(if $(findstring failover,$(ROWS))$(findstring s3-,$(ROWS))$(filter all goals,$(ROWS)),python)
bench-kafka: build versitygw kafka-lib $(if $(BASE),$(CACHE)/release/$(BASE)/firn) ## benchmark against Apache Kafka (ROWS=list|goals|all|names EFFORT=brief|quick BLOCKS= BASE=commit)
	$(GO) build -o $(BIN)/bench ./integration/bench
	@mkdir -p $(CACHE)/bench
	taskset --cpu-list 1 $(BIN)/bench -rows '$(ROWS)' -effort $(EFFORT) -blocks $(BLOCKS) -scratch $(SCRATCH) \
	  $(if $(BASE),-earlier $(CACHE)/release/$(BASE)/firn) \
	  $(if $(BASE)$(filter quick,$(EFFORT)),-results $(BENCH_RESULTS).json -page '')

.PHONY: bench-page
bench-page: ## regenerate docs/benchmarks.md from docs/internals/benchmarks.json
	$(GO) run ./integration/bench -rows none

##@ Releases

# What `make release` builds for.
TARGETS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
RELEASE_TOOLS = GO=$(GO) HELM=$(FIRN_HELM) NFPM=$(TOOLS)/nfpm

.PHONY: release
release: $(TOOLS)/helm $(TOOLS)/nfpm ## build archives, .deb, .rpm, the Helm chart and checksums in bin/release (VERSION=1.2.3 TARGETS=os/arch)
	rm -rf $(BIN)/release
	$(RELEASE_TOOLS) packaging/release.sh $(BIN)/release $(TARGETS)

.PHONY: check-packaging
check-packaging: $(TOOLS)/helm ## package the Helm chart as `make release` does, and test the alerts and the dashboard
	$(FIRN_HELM) package packaging/chart/firn --destination $(BIN)/chart
	$(GO) -C $(PROMQL) test -count=1 ./...

.PHONY: test-chart
test-chart: build versitygw $(TOOLS)/helm ## validate the Helm chart, and run its pods as processes
	$(GO) -C integration/tools/helm test -count=1 ./...
	FIRN_CI=1 $(GO) test -tags integration,long -count=1 $(call select,./integration/packaging,^TestLongThePods)

.PHONY: test-packages
test-packages: release versitygw ## test the release packages in clean root file systems; needs root on Debian, debootstrap, rpm and systemd
	$(RELEASE_TOOLS) FIRN_CI=1 $(GO) test -tags integration,long -count=1 -timeout 30m \
	  $(call select,./integration/packaging,^TestLong) -skip ^TestLongThePods -args -targets '$(TARGETS)'

.PHONY: released-data
released-data: $(CACHE)/release/$(RELEASE)/firn ## archive a release's stored data for the upgrade tests (RELEASE=commit)
	$(GO) test -tags release -count=1 $(call select,./integration/upgrade,^TestMakeTheArchivesOf) \
	  -args -release $< -make $(RELEASE)
