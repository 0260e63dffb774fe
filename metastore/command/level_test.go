package command

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// What a cluster at level 0 stores has the versions that the first release reads, and whoever proposes keeps the command
// that he has made.
func TestAtLevel0CommandsAreWrittenAsEver(t *testing.T) {
	newest := map[Type]byte{
		TypeDeleteTopic: 2, TypeReserveUploads: 2, TypeAdvanceStart: 2, TypeCollected: 2,
	}
	for i, cmd := range baseSamples() {
		if cmd.Type() > TypeEmptyTier {
			continue // the first release does not know it
		}
		data := Encode(AtLevel(cmd, 0))
		if want := max(newest[cmd.Type()], 1); data[1] != want {
			t.Errorf("%s is written in version %d instead of %d", cmd.Type(), data[1], want)
		}
		if _, err := Decode(data); err != nil {
			t.Errorf("%s: %v", cmd.Type(), err)
		}
		if diff := cmp.Diff(baseSamples()[i], cmd); diff != "" {
			t.Errorf("%s has changed under its proposer (-before +after):\n%s", cmd.Type(), diff)
		}
		if !bytes.Equal(Encode(AtLevel(cmd, 1)), Encode(cmd)) {
			t.Errorf("%s is cut short at level 1", cmd.Type())
		}
	}
}
