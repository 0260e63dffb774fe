package restore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/node/config"
)

// The bucket lies under the log directory. It does not make that directory count as used, and it survives when an
// unfinished restore is cleared away.
func TestARestoreKeepsTheDataDirectoryUnderALogDirectory(t *testing.T) {
	volume := t.TempDir()
	cfg, err := config.Load(config.Sources{Environ: []string{"FIRN_DATA_DIR=" + t.TempDir(), "KAFKA_LOG_DIRS=" + volume}})
	if err != nil {
		t.Fatal(err)
	}
	bucket, partition := filepath.Join(cfg.DataDir, "bucket"), filepath.Join(volume, "t-0")
	if err := os.MkdirAll(bucket, 0o755); err != nil {
		t.Fatal(err)
	}
	r := &restoration{files: node.BaseOptions(cfg, node.Dependencies{})}
	if err := r.lookAtTarget(); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Mkdir(cfg.MetadataDir, 0o755), os.Mkdir(partition, 0o755), r.clear()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(bucket); err != nil {
		t.Errorf("the bucket: %v", err)
	}
	if _, err := os.Stat(partition); err == nil {
		t.Error("the log of the unfinished restore is still there")
	}
}
