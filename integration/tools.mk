# The programs that tests need. Each Go tool is a separate module, so that its dependencies stay out of firn's.
# The Makefile in the root includes this file.

# The integration tests are told where everything is.
export FIRN_BIN ?= $(BIN)/firn
export FIRN_VERSITYGW ?= $(TOOLS)/versitygw
export FIRN_GOPEERS ?= $(TOOLS)/gopeers
export FIRN_HELM ?= $(TOOLS)/helm
export FIRN_PYTHON ?= $(CACHE)/python/bin/python
export FIRN_SPARK ?= $(CACHE)/spark
export FIRN_ICEBERG ?= $(CACHE)/iceberg
export FIRN_ICEBERG_SPARK ?= $(CACHE)/iceberg-spark
export FIRN_1F846B96 ?= $(CACHE)/release/1f846b96/firn
export FIRN_15841790 ?= $(CACHE)/release/15841790/firn
export FIRN_DEBEZIUM ?= $(CACHE)/debezium
export FIRN_ICEBERG_SERVLET ?= $(CACHE)/iceberg-servlet
export FIRN_COMPOSE ?= $(CACHE)/containers/bin/docker-compose
export FIRN_TESTCONTAINERS ?= $(CACHE)/testcontainers
export FIRN_ADLFS ?= $(CACHE)/adlfs
export FIRN_AZURITE ?= $(CACHE)/azurite/node_modules/.bin/azurite-blob
export FIRN_FAKE_GCS ?= $(TOOLS)/fake-gcs-server
export FIRN_NODE_MODULES ?= $(CACHE)/node/node_modules
export FIRN_KAFKA_LIB ?= $(CACHE)/kafka
export FIRN_JAVA_CLASSES ?= $(CACHE)/java

##@ Tools (the targets above install those that they need)

.PHONY: versitygw
versitygw: $(TOOLS)/versitygw ## build the S3 server for the tests

$(TOOLS)/versitygw: integration/tools/go.mod integration/tools/go.sum
	$(GO) -C integration/tools build -ldflags=-w -o $@ github.com/versity/versitygw/cmd/versitygw
	@touch $@

GOPEERS := integration/clients/gopeers
# Prometheus' own parser reads the alerts and the dashboard's queries there, and promtool tests the alerts.
PROMQL := integration/tools/promql

.PHONY: gopeers
gopeers: $(TOOLS)/gopeers ## build the test programs that use other Go clients

$(TOOLS)/gopeers: $(GOPEERS)/go.mod $(GOPEERS)/go.sum $(wildcard $(GOPEERS)/*.go)
	$(GO) -C $(GOPEERS) build -ldflags=-w -o $@ .
	@touch $@

$(TOOLS)/golangci-lint: integration/tools/lint/go.mod integration/tools/lint/go.sum
	$(GO) -C integration/tools/lint build -ldflags=-w -o $@ github.com/golangci/golangci-lint/v2/cmd/golangci-lint
	@touch $@

$(TOOLS)/helm: integration/tools/helm/go.mod integration/tools/helm/go.sum
	$(GO) -C integration/tools/helm build -ldflags=-w -o $@ helm.sh/helm/v4/cmd/helm
	@touch $@

$(TOOLS)/nfpm: integration/tools/nfpm/go.mod integration/tools/nfpm/go.sum
	$(GO) -C integration/tools/nfpm build -ldflags=-w -o $@ github.com/goreleaser/nfpm/v2/cmd/nfpm
	@touch $@

$(TOOLS)/benchstat: integration/tools/benchstat/go.mod integration/tools/benchstat/go.sum
	$(GO) -C integration/tools/benchstat build -ldflags=-w -o $@ golang.org/x/perf/cmd/benchstat
	@touch $@

.PHONY: python
python: $(CACHE)/python/.installed ## install the Python clients in a virtual environment

$(CACHE)/python/.installed: integration/clients/requirements.txt
	$(PYTHON) -m venv --clear $(CACHE)/python
	$(CACHE)/python/bin/python -m pip install --quiet --disable-pip-version-check -r $<
	@touch $@

.PHONY: iceberg
iceberg: $(CACHE)/iceberg/.installed ## install PyIceberg, and DuckDB with its Iceberg extension

$(CACHE)/iceberg/.installed: integration/tables/iceberg/requirements.txt
	$(PYTHON) -m venv --clear $(@D)
	$(@D)/bin/python -m pip install --quiet --disable-pip-version-check --no-compile -r $<
	@touch $@

define PIP_AND_MAVEN_INSTALL
$(PYTHON) -m venv --clear $(@D)
$(@D)/bin/python -m pip install --quiet --disable-pip-version-check -r $<
$(MVN) --batch-mode --quiet -f $(<D)/pom.xml dependency:copy-dependencies -DoutputDirectory=$(@D)/jars
@touch $@
endef

.PHONY: spark
spark: $(CACHE)/spark/.installed ## install PySpark, its Kafka source and HDFS

$(CACHE)/spark/.installed: integration/tables/spark/requirements.txt integration/tables/spark/pom.xml
	$(PIP_AND_MAVEN_INSTALL)

.PHONY: iceberg-servlet
iceberg-servlet: $(CACHE)/iceberg-servlet/.installed ## install Iceberg's Java library, with its REST catalog

$(CACHE)/iceberg-servlet/.installed: integration/tables/iceberg/servlet/pom.xml
	rm -rf $(@D)
	$(MVN) --batch-mode --quiet -f $< dependency:copy-dependencies -DoutputDirectory=$(@D)
	@touch $@

.PHONY: iceberg-spark
iceberg-spark: $(CACHE)/iceberg-spark/.java ## install PySpark with Iceberg's runtime and Java 21; needs micromamba

$(CACHE)/iceberg-spark/.installed: integration/tables/iceberg/spark/requirements.txt integration/tables/iceberg/spark/pom.xml
	$(PIP_AND_MAVEN_INSTALL)

# Spark 4.1 does not run on Java 25.
$(CACHE)/iceberg-spark/.java: $(CACHE)/iceberg-spark/.installed
	micromamba create --quiet --yes --prefix $(@D)/java --override-channels --channel conda-forge openjdk=21
	cd $(@D)/lib/*/site-packages/pyspark && mkdir -p conf && echo 'JAVA_HOME=$(@D)/java/lib/jvm' >conf/spark-env.sh
	@touch $@

.PHONY: debezium
debezium: $(CACHE)/debezium/.installed ## install Debezium's connector for PostgreSQL

$(CACHE)/debezium/.installed: integration/tables/debezium/pom.xml
	rm -rf $(@D)
	$(MVN) --batch-mode --quiet -f $< dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory=$(@D)
	@touch $@

$(CACHE)/containers/.installed:
	micromamba create --quiet --yes --prefix $(@D) --override-channels --channel conda-forge docker-compose=5.5.1 seaweedfs=4.18
	@touch $@

$(CACHE)/testcontainers/.installed: $(addprefix integration/tools/testcontainers/,requirements.txt pom.xml go.sum main.go)
	$(PIP_AND_MAVEN_INSTALL)
	$(GO) -C $(<D) build -o $(@D)/round-trip . || { rm $@; exit 1; }

define NPM_INSTALL
rm -rf $(@D)
mkdir -p $(@D)
cp $^ $(@D)
$(NPM) ci --loglevel=error --prefix $(@D)
@touch $@
endef

.PHONY: emulators
emulators: $(CACHE)/azurite/.installed $(TOOLS)/fake-gcs-server $(CACHE)/adlfs/.installed ## install Azurite, fake-gcs-server, and adlfs for PyIceberg

$(CACHE)/adlfs/.installed: integration/tools/azurite/requirements.txt | $(CACHE)/iceberg/.installed
	rm -rf $(@D)
	$(CACHE)/iceberg/bin/python -m pip install --quiet --disable-pip-version-check --no-compile --target $(@D) -r $<
	@touch $@

$(CACHE)/azurite/.installed: $(addprefix integration/tools/azurite/,package.json package-lock.json .npmrc)
	$(NPM_INSTALL)

$(TOOLS)/fake-gcs-server: integration/tools/fakegcs/go.mod integration/tools/fakegcs/go.sum
	$(GO) -C integration/tools/fakegcs build -ldflags=-w -o $@ github.com/fsouza/fake-gcs-server
	@touch $@

.PHONY: node
node: $(CACHE)/node/.installed ## install kafkajs and its codecs

$(CACHE)/node/.installed: integration/clients/js/package.json integration/clients/js/package-lock.json \
		integration/clients/js/.npmrc
	$(NPM_INSTALL)

.PHONY: console-tools
console-tools: $(CONSOLE)/.installed ## install TypeScript, Prettier, Playwright and axe

$(CONSOLE)/.installed: integration/console/package.json integration/console/package-lock.json \
		integration/console/.npmrc
	$(NPM_INSTALL)

.PHONY: kafka-lib
kafka-lib: $(CACHE)/kafka/.installed ## download Apache Kafka's jars

$(CACHE)/kafka/.installed: integration/clients/pom.xml
	rm -rf $(CACHE)/kafka
	$(MVN) --batch-mode --quiet -f $< dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory=$(CACHE)/kafka
	@touch $@

.PHONY: java
java: $(CACHE)/java/.installed ## compile the test programs that use Java clients

$(CACHE)/java/.installed: $(CACHE)/kafka/.installed $(wildcard integration/clients/java/*.java)
	rm -rf $(CACHE)/java
	javac --release 25 -cp '$(CACHE)/kafka/*' -d $(CACHE)/java integration/clients/java/*.java
	@touch $@

# That of Debian 12.
RDKAFKA_VERSION ?= 2.0.2-1
export FIRN_RDKAFKA_PERFORMANCE ?= $(CACHE)/rdkafka/rdkafka_performance

.PHONY: rdkafka
rdkafka: $(CACHE)/rdkafka/rdkafka_performance ## build librdkafka's benchmark from Debian's packages, for ROWS='rdkafka-*'

$(CACHE)/rdkafka/rdkafka_performance: integration/bench/testdata/rd.h
	rm -rf $(@D)
	mkdir -p $(@D)/src
	cd $(@D) && apt-get download -qq librdkafka1=$(RDKAFKA_VERSION) librdkafka-dev=$(RDKAFKA_VERSION)
	cd $(@D) && for package in *.deb; do dpkg --extract $$package .; done
	cp $< $(@D)/src
	cd $(@D) && touch src/rdtime.h && mv usr/lib/*/librdkafka.so.1 . && $(CC) -O2 -Isrc -Iusr/include/librdkafka -o $@ \
	  usr/share/doc/librdkafka-dev/examples/rdkafka_performance.c librdkafka.so.1 -Wl,-rpath,'$$ORIGIN'

# The firn of any commit.
$(CACHE)/release/%/firn:
	rm -rf $(@D)
	mkdir -p $(@D)/source
	git archive $* | tar -x -C $(@D)/source
	$(GO) -C $(@D)/source build -o $@ ./cmd/firn
	rm -rf $(@D)/source
