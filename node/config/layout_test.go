package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWhereTheDataDirectoryLies(t *testing.T) {
	const image = "FIRN_DATA_DIR=image "
	for _, test := range []struct{ name, words, exists, want string }{
		{"no log.dirs", "", "", "firn-data"},
		{"log.dirs alone", "log.dirs=a,b", "", "a/__firn"},
		{"logs in the default data directory", "log.dirs=firn-data/a", "", "firn-data"},
		{"log.dir alone", "log.dir=a", "", "a/__firn"},
		{"Kafka's variable in the image", image + "KAFKA_LOG_DIRS=a,b", "", "a/__firn"},
		{"Bitnami's variable in the image", image + "KAFKA_CFG_LOG_DIRS=a", "", "a/__firn"},
		{"firn's variable in the image", image + "FIRN_LOG_DIRS=a", "", "image"},
		{"both directories are set", "firn.data.dir=data log.dirs=a", "", "data"},
		{"metadata.log.dir is set", image + "KAFKA_LOG_DIRS=a KAFKA_METADATA_LOG_DIR=meta", "", "image"},
		{"metadata.log.dir is the log directory", "log.dirs=a metadata.log.dir=a/", "", "a/__firn"},
		{"metadata.log.dir is the second log directory", "firn.data.dir=data log.dirs=a,b metadata.log.dir=b", "", "b/__firn"},
		{"metadata.log.dir has become another log directory", "log.dirs=a,b metadata.log.dir=b", "a/__firn", "a/__firn"},
		{"an existing node gets such a metadata.log.dir", "log.dirs=a metadata.log.dir=a", "firn-data/metadata", "firn-data"},
		{"an existing node", image + "KAFKA_LOG_DIRS=a", "image/metadata", "image"},
		{"an existing node without its metadata", "log.dirs=a", "a/meta.properties", "firn-data"},
		{"a bucket to restore from", "log.dirs=a", "firn-data/bucket", "firn-data"},
		{"bootstrap users", image + "KAFKA_LOG_DIRS=a", "image/first-users.json", "image"},
		{"a log directory was added in front", "log.dirs=b,a", "a/__firn", "a/__firn"},
		{"the settings have changed since", "firn.data.dir=data metadata.log.dir=meta log.dirs=a", "a/__firn", "a/__firn"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if err := os.MkdirAll(filepath.Join(".", test.exists), 0o755); err != nil {
				t.Fatal(err)
			}
			var sources Sources
			for word := range strings.FieldsSeq(test.words) {
				if word[0] < 'a' {
					sources.Environ = append(sources.Environ, word)
				} else {
					sources.Set = append(sources.Set, word)
				}
			}
			cfg, err := Load(sources)
			if err != nil {
				t.Fatal(err)
			}
			shown, _ := cfg.Settings.Lookup("firn.data.dir")
			if filepath.Clean(cfg.DataDir) != test.want || filepath.Clean(shown) != test.want ||
				!strings.HasSuffix(cfg.ObjectStore, "/"+test.want+"/bucket") ||
				cfg.MetadataDir != "meta" && cfg.MetadataDir != test.want+"/metadata" {
				t.Errorf("data in %s, shown as %s, metadata in %s, bucket %s; want all under %s",
					cfg.DataDir, shown, cfg.MetadataDir, cfg.ObjectStore, test.want)
			}
		})
	}
}

// A program that names the directory with In gets the same layout at its first start and at every later one.
func TestInOverridesTheDataDirectoryUnderALogDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	cfg := set(t, "log.dirs=a,firn-data/b").In("data")
	if cfg.MetadataDir != "data/metadata" || strings.Join(cfg.LogDirs, ",") != "a,data/b" {
		t.Errorf("metadata in %s, logs in %v", cfg.MetadataDir, cfg.LogDirs)
	}
}
