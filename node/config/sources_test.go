package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/properties"
)

func TestPrecedence(t *testing.T) {
	all := Sources{
		FileName: "server.properties", File: []byte("\n\nnum.partitions=1\nnum.partitions=2\n"),
		Environ: []string{"KAFKA_CFG_NUM_PARTITIONS=3", "KAFKA_NUM_PARTITIONS=4", "FIRN_NUM_PARTITIONS=5"},
		Set:     []string{"num.partitions=6", "num.partitions=7"},
	}
	tests := []struct {
		name       string
		weaken     func(*Sources)
		partitions int32
		origin     string
	}{
		{"the last --set is the strongest", func(*Sources) {}, 7, "--set"},
		{"then FIRN_", func(s *Sources) { s.Set = nil }, 5, "FIRN_NUM_PARTITIONS"},
		{"then KAFKA_", func(s *Sources) { s.Environ = s.Environ[:2] }, 4, "KAFKA_NUM_PARTITIONS"},
		{"then KAFKA_CFG_", func(s *Sources) { s.Environ = s.Environ[:1] }, 3, "KAFKA_CFG_NUM_PARTITIONS"},
		{"then the last line of the file", func(s *Sources) { s.Environ = nil }, 2, "server.properties line 4"},
		{"then the default", func(s *Sources) { s.File = nil }, 1, "default"},
	}
	for _, test := range tests {
		test.weaken(&all)
		cfg := load(t, all)
		if cfg.Topics.DefaultPartitions != test.partitions || originOf(t, cfg, "num.partitions") != test.origin {
			t.Errorf("%s: got %d from %s", test.name, cfg.Topics.DefaultPartitions, originOf(t, cfg, "num.partitions"))
		}
	}
}

func TestEnvironmentNames(t *testing.T) {
	// What Kafka's image makes of the same variables.
	for variable, want := range map[string]string{
		"LOG_RETENTION_MS": "log.retention.ms", "A__B_C": "a_b.c", "A___B": "a-b", "A____B": "a-.b", "A_____B": "a-_b",
		"Foo_BAR": "foo.bar", "KAFKA_METRICS_REPORTERS": "kafka.metrics.reporters",
		"LISTENER_NAME_INTERNAL_SSL_KEYSTORE_LOCATION": "listener.name.internal.ssl.keystore.location",
	} {
		if got := properties.NameOfVariable(variable); got != want {
			t.Errorf("%s is %s, want %s", variable, got, want)
		}
	}
}

func TestEnvironment(t *testing.T) {
	cfg := load(t, Sources{Environ: []string{
		"FIRN_LOG_DIRS=/a,/b", "FIRN_HTTP_LISTENER=127.0.0.1:1", "KAFKA_FIRN_HTTP_PPROF=true", "KAFKA_LOG_RETENTION_MS=5",
		"KAFKA_HEAP_OPTS=-Xmx1g", "KAFKA_OPTS=x", "KAFKA_JMX_OPTS=x", "KAFKA_LOG4J_OPTS=x", "FIRN_BROKERS=h:1",
		"FIRN_PROFILE=prod", "FIRN_PROFILE_DIR=profiles",
		"FIRN_PORT=tcp://10.0.0.1:9092", "FIRN_SERVICE_HOST=10.0.0.1", "FIRN_LOG_DRIS=/x", "OTHER=1", "broken",
		"KAFKA_ZOOKEEPER_CONNECT=z:2181", "KAFKA_PROCESS_ROLES=broker,controller",
	}})
	if !slices.Equal(cfg.LogDirs, []string{"/a", "/b"}) || cfg.HTTPListener != "127.0.0.1:1" || !cfg.PProf {
		t.Errorf("got %+v", cfg)
	}
	if value, explicit := cfg.Settings.Lookup("log.retention.ms"); value != "5" || !explicit {
		t.Errorf("log.retention.ms is %q", value)
	}
	want := strings.Join([]string{
		"! zookeeper.connect (KAFKA_ZOOKEEPER_CONNECT) is ignored because Kafka 4.4 has removed it: firn does not use ZooKeeper, " +
			"and stores the metadata under metadata.log.dir; remove the setting",
		"! FIRN_LOG_DRIS is ignored: firn.log.dris is not a setting; did you mean log.dirs?",
		"! FIRN_PORT is ignored: firn.port is not a setting",
		"! FIRN_SERVICE_HOST is ignored: firn.service.host is not a setting",
	}, "\n")
	if diff := cmp.Diff(want, noticesOf(cfg)); diff != "" {
		t.Error(diff)
	}
}

func TestReadFileSaysWhichFileIsMissing(t *testing.T) {
	var sources Sources
	err := sources.ReadFile(filepath.Join(t.TempDir(), "none.properties"))
	if err == nil || !strings.Contains(err.Error(), "none.properties") || !os.IsNotExist(unwrapAll(err)) {
		t.Errorf("got %v", err)
	}
}

func unwrapAll(err error) error {
	for {
		inner, ok := err.(interface{ Unwrap() error })
		if !ok || os.IsNotExist(err) {
			return err
		}
		err = inner.Unwrap()
	}
}

func TestDataDirFlag(t *testing.T) {
	cfg := load(t, Sources{DataDir: "/d", Set: []string{"firn.data.dir=/e"}})
	if cfg.DataDir != "/d" || originOf(t, cfg, "firn.data.dir") != "--data-dir" {
		t.Errorf("got %s from %s", cfg.DataDir, originOf(t, cfg, "firn.data.dir"))
	}
}
