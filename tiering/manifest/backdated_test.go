package manifest

import (
	"testing"

	"github.com/firnlog/firn/metastore/command"
)

func TestBackdatedSuspectsAMarkerThatANewReplicaHasCopiedLater(t *testing.T) {
	const day, appended = 86_400_000, 20_000 * 86_400_000
	for ages, want := range map[[2]int64]bool{{0, 0}: false, {800, 0}: true, {800, 30}: true, {800, 770}: false} {
		s := command.Summary{EndOffset: 1, FirstAppendedAt: appended}
		s.MinTimestamp, s.MaxTimestamp = appended-ages[0]*day, appended-ages[1]*day
		if Backdated(s) != want {
			t.Errorf("timestamps that are %d to %d days old: %v", ages[0], ages[1], !want)
		}
	}
}
