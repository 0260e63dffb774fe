package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/firnlog/firn/node/config"
)

func TestADirectoryOfKafkaIsLeftUntouched(t *testing.T) {
	for _, test := range []struct{ file, variables string }{
		{"__cluster_metadata-0/00000000000000000000.log", "KAFKA_LOG_DIRS=kafka"},
		{"recovery-point-offset-checkpoint", "KAFKA_LOG_DIRS=new,kafka"},
		{"__cluster_metadata-0/00000000000000000000.log", "KAFKA_METADATA_LOG_DIR=kafka"},
		{"__cluster_metadata-0/00000000000000000000.log", "KAFKA_METADATA_LOG_DIR=kafka KAFKA_LOG_DIRS=kafka"},
	} {
		t.Chdir(t.TempDir())
		const meta = "version=1\nnode.id=1\ncluster.id=AAAAAAAAAAAAAAAAAAAAAQ\ndirectory.id=WeyrgNtk1ABaiyg9mz1mjQ\n"
		if err := os.CopyFS("kafka", fstest.MapFS{test.file: {}, "meta.properties": {Data: []byte(meta)}}); err != nil {
			t.Fatal(err)
		}
		cfg, err := config.Load(config.Sources{
			Environ: strings.Fields(test.variables),
			Set:     []string{"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0"},
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err = Start(t.Context(), cfg, Dependencies{}); err == nil || !strings.Contains(err.Error(), "migrate.md") {
			t.Errorf("%s: %v", test.variables, err)
		}
		top, _ := filepath.Glob("*")
		if inside, _ := filepath.Glob("kafka/*"); len(top) != 1 || len(inside) != 2 {
			t.Errorf("%s: the start has left %v and %v", test.variables, top, inside)
		}
	}
}
