package storage

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/vfs"
)

func TestALogWithoutItsTopicIDSaysHowToRepairIt(t *testing.T) {
	d, file := verified(t), path.Join(scenarioFolder, metadataFileName)
	content, err := vfs.ReadFile(d.fs, file)
	if err = errors.Join(err, d.fs.Remove(file)); err != nil {
		t.Fatal(err)
	}
	m, result := d.start(t, Config{})
	if len(result.Offline) != 1 || !strings.Contains(fmt.Sprint(result.Offline[0].Err), "restore partition.metadata") {
		t.Errorf("the offline logs are %v, want one with advice", result.Offline)
	}
	if err := errors.Join(m.Close(), vfs.WriteFileAtomic(d.fs, file, content)); err != nil {
		t.Fatal(err)
	}
	m, l := d.open(t, Config{})
	defer m.Close()
	if end := l.endOffset.Load(); end != 50 {
		t.Errorf("the repaired log ends at %d, want 50", end)
	}
}
