package metastore

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/state"
)

func TestGenerationsRiseAndOnlyTheNewestAreKept(t *testing.T) {
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	m, last := newMachine(t, db), uint64(command.KeptGenerations+10)
	for number := range last {
		mustApply(t, m, command.TakeGeneration{Number: number + 1, Token: kafka.UUID{1}})
	}
	for _, cmd := range []command.TakeGeneration{{Number: last, Token: kafka.UUID{2}}, {Number: last + 1}} {
		if _, err := apply(m, cmd); !errors.Is(err, kafka.InvalidRequest) {
			t.Errorf("%+v: %v", cmd, err)
		}
	}
	kept, err := tierScan(db.Space(state.SpaceTier).Scan).generations()
	if err != nil || len(kept) != command.KeptGenerations ||
		kept[len(kept)-1] != (command.Generation{Number: last, Token: kafka.UUID{1}}) {
		t.Errorf("the metadata has %v: %v", kept, err)
	}
}
