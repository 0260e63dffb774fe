package node

import (
	"strings"
	"testing"

	"github.com/firnlog/firn"
)

func TestRestoreReportPromisesWholeTransactionsOnlyIfTheBackupHasThem(t *testing.T) {
	const at = "2027-01-01T00:00:00Z"
	for _, test := range []struct {
		name, want   string
		backup       *firn.RestoredBackup
		whole, fails bool
	}{
		{"exact", "Exact: tiered topics", &firn.RestoredBackup{PointAt: at, Exact: true}, true, false},
		{"no backup", "may be restored partially", nil, false, false},
		{
			"an uncovered topic", "outside the backup may be partial",
			&firn.RestoredBackup{PointAt: at, Exact: true, Uncovered: []string{"off"}}, false, false,
		},
		{
			"inexact", "it has no leader",
			&firn.RestoredBackup{PointAt: at, Inexact: []firn.InexactPartition{{Topic: "t", Reason: "it has no leader"}}},
			false, true,
		},
		{
			"discontinued", "enable it with `firn broker config -c firn.backup.interval.ms=5s`",
			&firn.RestoredBackup{PointAt: at, Exact: true, Discontinued: true}, true, false,
		},
		{"damaged", "No restore point can be read", &firn.RestoredBackup{Damaged: []string{"key"}}, false, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			var out strings.Builder
			report := restoreResult{Backup: test.backup, State: "whole"}
			if test.fails {
				report.State = "behind"
			}
			if err := report.writeBackup(&out); err != nil {
				t.Fatal(err)
			}
			if text := out.String(); !strings.Contains(text, test.want) ||
				strings.Contains(text, "do not enable it") != (test.backup != nil && test.backup.Discontinued) ||
				strings.Contains(text, "every transaction in them is whole") != test.whole {
				t.Errorf("the report is\n%s", text)
			}
		})
	}
}
