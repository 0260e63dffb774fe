package config

import (
	"strings"
	"testing"
)

func TestTheImageKeepsItsDataInTheVolumeThatIsMounted(t *testing.T) {
	const own = "/var/lib/firn"
	for _, test := range []struct{ name, mounted, file, variable, want string }{
		{"no volume of Kafka's", "/bitnami/kafka/config", "", "", own},
		{"Confluent's", "/var/lib/kafka/data", "", "", "/var/lib/kafka/data/__firn"},
		{"Bitnami's", "/bitnami", "", "", "/bitnami/kafka/data/__firn"},
		{"a node that has data", "/var/lib/kafka/data", own + "/log/meta.properties", "", own},
		{"outside the image", "/var/lib/kafka/data", "", "FIRN_IN_IMAGE=", own},
	} {
		root := t.TempDir()
		writeFile(t, root+"/proc/self/mountinfo", "1 0 0:1 / / rw - overlay overlay rw\n2 1 8:1 /v "+test.mounted+" rw - ext4 /dev/a rw\n")
		if test.file != "" {
			writeFile(t, root+test.file, "")
		}
		cfg := load(t, Sources{root: root, Environ: []string{"FIRN_IN_IMAGE=true", "FIRN_DATA_DIR=" + root + own, test.variable}})
		if cfg.DataDir != root+test.want || noticesOf(cfg) != "" {
			t.Errorf("%s: data in %s, want %s: %s", test.name, cfg.DataDir, test.want, noticesOf(cfg))
		}
	}
}

func TestTheImageReadsAMountedFileUnlessTheNodeHasRunWithoutIt(t *testing.T) {
	root := t.TempDir()
	writeFile(t, root+"/mnt/shared/config/server.properties", "num.partitions=7\nlog.dirs="+root+"/logs")
	sources := Sources{root: root, Environ: []string{"FIRN_IN_IMAGE=true", "FIRN_DATA_DIR=" + root + "/var/lib/firn"}}
	expect(t, load(t, sources), root, "num.partitions=7", "firn.data.dir=/logs/__firn")
	writeFile(t, root+"/var/lib/firn/metadata/meta.properties", "")
	if cfg := load(t, sources); cfg.Topics.DefaultPartitions != 1 || !strings.Contains(noticesOf(cfg), "--config") {
		t.Errorf("%d partitions: %s", cfg.Topics.DefaultPartitions, noticesOf(cfg))
	}
	writeFile(t, root+"/var/lib/firn/metadata/"+MarkerName, "")
	expect(t, load(t, sources), root, "num.partitions=7")
}

func TestAMountedFileIsIgnoredWhereverTheNodeHasRunWithoutIt(t *testing.T) {
	for _, test := range []struct {
		variable, files string
		partitions      int32
	}{
		{"FIRN_DATA_DIR", "metadata/meta.properties", 1},
		{"FIRN_DATA_DIR", "metadata/meta.properties metadata/" + MarkerName, 7},
		{"KAFKA_METADATA_LOG_DIR", "meta.properties", 1},
		{"KAFKA_METADATA_LOG_DIR", "meta.properties " + MarkerName, 7},
		{"KAFKA_METADATA_LOG_DIR", "meta.properties __firn/metadata/" + MarkerName, 7},
	} {
		root := t.TempDir()
		writeFile(t, root+"/mnt/shared/config/server.properties", "num.partitions=7")
		for name := range strings.FieldsSeq(test.files) {
			writeFile(t, root+"/data/"+name, "")
		}
		cfg := load(t, Sources{root: root, Environ: []string{
			"FIRN_IN_IMAGE=true", "FIRN_DATA_DIR=" + root + imageDataDir, test.variable + "=" + root + "/data",
		}})
		if cfg.Topics.DefaultPartitions != test.partitions {
			t.Errorf("%+v: %d partitions", test, cfg.Topics.DefaultPartitions)
		}
	}
}
