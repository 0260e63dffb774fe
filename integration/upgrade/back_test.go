//go:build release

package upgrade

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/launch"
)

// An operator whom a release disappoints starts the one before on the same directory, and later the new one again.
func TestGoingBackARelease(t *testing.T) {
	topics := []string{plainTopic, historyTopic, latestTopic, ledgerTopic}
	for _, end := range []string{stopped, killed} {
		t.Run(end, func(t *testing.T) {
			dir := t.TempDir()
			if err := unpack(archiveOf("69aaeac", end), filepath.Join(dir, "data")); err != nil {
				t.Fatal(err)
			}
			n := start(t, filepath.Join(dir, "data"))
			for _, topic := range topics {
				n.expect(topic, recordsOf(topic))
				n.send(topic, "of the new release")
			}
			n.stop()

			older, err := launch.Firn{Binary: *releaseBinary, Dir: dir, CPU: launch.AnyCPU, Settings: smallNode}.Start(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer older.Kill()
			before := connect(t, older.Address)
			for _, topic := range topics {
				before.expect(topic, append(recordsOf(topic), "of the new release"))
				before.send(topic, "of the old one")
			}
			before.expectState()
			before.client.Close()
			if end == killed {
				older.Kill()
			} else if err := older.Stop(); err != nil {
				t.Fatal(err)
			}

			n = start(t, filepath.Join(dir, "data"))
			for _, topic := range topics {
				n.expect(topic, slices.Concat(recordsOf(topic), []string{"of the new release", "of the old one"}))
			}
			n.stop()
		})
	}
}

// The first release knows no ACLs, users or quotas, and must not serve data that has any.
func TestGoingBackIsRefusedUntilRightsAreRemoved(t *testing.T) {
	dir := t.TempDir()
	for _, removes := range []bool{false, true} {
		n := start(t, filepath.Join(dir, "data"), "firn.initial.version=0")
		altered, err := kadm.NewClient(n.client).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user"}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000, Remove: removes}},
		}})
		if err != nil || altered[0].Err != nil {
			t.Fatal(altered, err)
		}
		n.stop()
		older, err := launch.Firn{Binary: *releaseBinary, Dir: dir, CPU: launch.AnyCPU, Settings: smallNode}.Start(t.Context())
		if err == nil {
			older.Kill()
		}
		if (err == nil) != removes || err != nil && !strings.Contains(err.Error(), "not known to this program") {
			t.Errorf("the quota is removed: %t; the older release says: %v", removes, err)
		}
	}
}
