package metastore

import (
	"encoding/hex"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// hiddenCommand reads the directives about hidden records.
func (a arguments) hiddenCommand() command.Command {
	elapsedMs := a.number("elapsed")
	switch a.d.Cmd {
	case "show":
		return command.ShowRecords{TopicID: a.id("id"), ElapsedMs: elapsedMs}
	case "drop":
		return command.DropRecords{TopicID: a.id("id"), ElapsedMs: elapsedMs}
	}
	tp, epoch := a.partition(), kafka.LeaderEpoch(a.number("epoch"))
	switch a.d.Cmd {
	case "hide":
		return command.HideRecords{
			Partition: tp, LeaderEpoch: epoch, From: a.number("from"), To: a.number("to"), ElapsedMs: elapsedMs,
			WaitMs: a.number("wait"),
		}
	case "expire":
		return command.ExpireHidden{Partition: tp, LeaderEpoch: epoch, Start: a.number("start"), ElapsedMs: elapsedMs}
	default:
		return command.ClampHidden{Partition: tp, LeaderEpoch: epoch, LogEnd: a.number("end")}
	}
}

func TestATierStateWithUndoKeepsItsEncoding(t *testing.T) {
	undo := image.Undo{CleanAfterMs: image.NotCompacted}.WithHidden(image.HiddenRange{End: 7, DueMs: 50})
	for stored, tier := range map[string]image.TierState{
		"040214000000000000000001010e6401": {Start: 1, End: 10, Undo: undo},
		"040214000000000000000000010e6401": {Start: 1, End: 10, Undo: undo, EndsInEpochZero: true},
		"040214000000000000000006010e6401": {Start: 1, End: 10, Undo: undo, EndEpoch: 3},
	} {
		value := encodeTier(&tier)
		if parsed, err := parseTier(value); err != nil || *parsed != tier || hex.EncodeToString(value) != stored {
			t.Errorf("%+v is stored as %x and read as %+v, %v", tier, value, parsed, err)
		}
	}
}
