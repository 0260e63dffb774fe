package tier

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
)

func TestStatusShowsWhatIsAtRiskBesideAnEmptyUploadQueue(t *testing.T) {
	for want, backup := range map[string]view.BackupStatus{
		"The continuous backup is off":                      {},
		"is on, but the controller has not":                 {Enabled: true, Objects: -1},
		"with a restore point every 5s: 3 objects, 2.0 KiB": {Enabled: true, IntervalMs: 5000, Objects: 3, Bytes: 2048},
	} {
		status := tierStatus{Risk: &view.Risk{Summary: "The summary.", Backup: backup}}
		for _, ms := range []int64{0, 1, 600_000, -1} {
			status.Partitions = append(status.Partitions, view.TierPartition{Topic: "t", AtRiskMs: &ms})
		}
		var out strings.Builder
		if err := status.WriteText(&out); err != nil {
			t.Fatal(err)
		}
		text := strings.Join(strings.Fields(out.String()), " ")
		for _, words := range []string{"TO UPLOAD AT RISK", "0 B nothing t", "0 B 1s t", "0 B 10m0s t", "0 B - The summary.", want} {
			if !strings.Contains(text, words) {
				t.Errorf("%q is not in\n%s", words, &out)
			}
		}
	}
}

func TestStatusShowsTheStateOfEachTopicUnlessAllAreWhole(t *testing.T) {
	status := tierStatus{
		Risk: &view.Risk{State: "damaged", Reasons: []view.RiskReason{{}}},
		Partitions: []view.TierPartition{
			{Topic: "a", AtRiskMs: new(int64(0)), State: "damaged"}, {Topic: "b", AtRiskMs: new(int64(0)), State: "whole"},
		},
	}
	var out strings.Builder
	err := status.WriteText(&out)
	text := strings.Join(strings.Fields(out.String()), " ")
	for _, words := range []string{"AT RISK STATE", "0 B - damaged b", "0 B nothing whole"} {
		if err != nil || !strings.Contains(text, words) {
			t.Errorf("%v: %q is not in\n%s", err, words, &out)
		}
	}
}
