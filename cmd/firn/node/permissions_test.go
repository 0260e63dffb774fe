package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firnlog/firn"
)

func TestDirectoriesThatAreOpenToAllGetAWarning(t *testing.T) {
	root, err := os.MkdirTemp("/tmp", "firn-modes-") // the parents of t.TempDir are closed to others
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(root) })
	chmod := func(name string, mode os.FileMode) string {
		dir := filepath.Join(root, name)
		if err := os.MkdirAll(dir, mode); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(dir, mode); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	cfg := firn.Config{
		DataDir: chmod(".", 0o755), MetadataDir: chmod("metadata", 0o755), ObjectStore: "file://" + chmod("bucket", 0o711),
		LogDirs: []string{chmod("closed", 0o750), chmod("open", 0o755), filepath.Join(root, "missing")},
	}
	var lines strings.Builder
	logger := slog.New(slog.NewTextHandler(&lines, nil))
	warnOfOpenDirectories(logger, cfg)
	if got := strings.ReplaceAll(lines.String(), root, ""); !strings.Contains(got, "[/metadata /open /bucket]") {
		t.Errorf("the warning: %s", got)
	}
	lines.Reset()
	chmod(".", 0o750)
	warnOfOpenDirectories(logger, cfg)
	if lines.Len() > 0 {
		t.Errorf("a warning below a closed parent: %s", &lines)
	}
}
