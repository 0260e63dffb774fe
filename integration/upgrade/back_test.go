//go:build release

package upgrade

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/firnlog/firn/integration/launch"
)

// An operator whom a release disappoints starts the one before on the same directory, and later the new one again.
func TestGoingBackARelease(t *testing.T) {
	topics := storedTopicNames()
	for _, end := range []string{stopped, killed} {
		t.Run(end, func(t *testing.T) {
			dir := t.TempDir()
			if err := unpack(archiveOf(release08, end), filepath.Join(dir, "data")); err != nil {
				t.Fatal(err)
			}
			n := start(t, filepath.Join(dir, "data"))
			for _, topic := range topics {
				n.expect(topic, recordsOf(topic))
				n.send(topic, "of the new release")
			}
			n.stop()

			older, err := launch.Firn{Binary: *latestBinary, Dir: dir, CPU: launch.AnyCPU, Settings: smallNode}.Start(t.Context())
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
