//go:build integration || release

package upgrade

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/node/restore"
)

// The second refusal shows that the first has not raised the level.
func TestARestoreOfTopicsDoesNotUpgradeANode(t *testing.T) {
	source, dir := unpackMigration(t, stopped), unpackMigration(t, paused)
	cfg := config(t, dir, "firn.object.store=file://"+filepath.ToSlash(filepath.Join(source, "bucket")))
	for range 2 {
		_, err := firn.Restore(t.Context(), cfg, firn.Dependencies{}, firn.RestoreOptions{Topics: []string{historyTopic}})
		if said := fmt.Sprint(err); !strings.Contains(said, "this node is at feature level") ||
			!strings.Contains(said, "firn serve") {
			t.Fatalf("the restore ends with: %s", said)
		}
	}
}

func TestAQuorumRecoveryNamesTheRaiseInItsPlanAndResult(t *testing.T) {
	dirs, settings := archivedCluster(t, unpackMigration(t, ofThree))
	for _, execute := range []bool{false, true} {
		report, err := firn.Recover(t.Context(), config(t, dirs[2], settings[2]...), firn.Dependencies{},
			firn.RecoverOptions{Execute: execute, Lost: []kafka.BrokerID{1, 2}})
		must(t, err)
		if said := strings.Join(report.Warnings, "\n"); !strings.Contains(said, "raises the feature level from 1 to 12") {
			t.Errorf("with Execute=%v, the warnings are: %s", execute, said)
		}
	}
}

func TestAnAdoptionDoesNotAnnounceAMigration(t *testing.T) {
	var lines strings.Builder
	deps := firn.Dependencies{Logger: slog.New(slog.NewTextHandler(&lines, nil))}
	_, err := restore.Adopt(t.Context(), config(t, unpackMigration(t, paused)), deps, restore.AdoptOptions{})
	must(t, err)
	if strings.Contains(lines.String(), "retention") {
		t.Errorf("the adoption logs: %s", &lines)
	}
}
