package command

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/metastore/image"
)

func erasureSamples() []Command {
	id, stage := kafka.UUID{1}, image.ErasureVerifying
	return []Command{
		StartErasure{Restored: true, Erasure: image.Erasure{
			ID: id, TopicID: kafka.TopicID{2}, Topic: "t", Principal: "User:a", OrderedAt: 3, KeyList: "k", ByOffset: true,
			Entries: 4, Digest: "d", Origins: []kafka.UUID{{5}},
			Namesakes:  []image.Namesake{{ID: kafka.TopicID{6}, Origins: []kafka.UUID{{7}}}},
			Partitions: []image.ErasedPartition{{End: 800, Epoch: 9, Next: 10, Records: 11, Objects: 12}},
			Stage:      stage, StageIndex: 13, StageMs: 14,
			Nodes: []image.ErasureNode{{ID: 15, Broker: true, Confirmed: 1, ConfirmedAt: 16, Cause: "c", Blocked: true}},
			Table: "a.b", TableErased: true, TableRows: 17, Unreached: []string{"u"}, FinishedAt: 18,
		}},
		ReplaceErased{ID: id, Records: 2, Replace: ReplaceRange{
			Version: 3, Removed: []kafka.UUID{{4}}, Added: []Item{SegmentEntry{EndOffset: 5}}, ElapsedMs: 6,
		}},
		ErasureProgress{ID: id, Stage: stage, Partition: 3, LeaderEpoch: 4, Next: 5},
		ReportErasure{ID: id, Stage: stage, Node: 3, ConfirmedAt: 4, Cause: "c", Blocked: true},
		AdvanceErasure{ID: id, Stage: stage, At: 3, ElapsedMs: 4, Unreached: []string{"u"}},
		ConfirmTable{ID: id, Table: "a.b", Rows: 2},
	}
}

func TestErasureCommandsKeepTheirEncoding(t *testing.T) {
	commands := erasureSamples()
	var names []string
	var encoded [][]byte
	for _, cmd := range commands {
		names, encoded = append(names, cmd.Type().String()), append(encoded, Encode(cmd))
	}
	for i, stored := range checkGolden(t, "erasure.golden", names, encoded) {
		got, err := Decode(stored)
		if diff := cmp.Diff(commands[i], got); err != nil || diff != "" {
			t.Errorf("%s reads back differently (-want +got): %v\n%s", names[i], err, diff)
		}
	}
}

func TestErasuresByTermsKeepTheirEncodingAndNeedTheirLevel(t *testing.T) {
	got := ""
	for _, cmd := range []Command{
		StartErasure{Erasure: image.Erasure{KeyList: "k", Terms: []string{"header:h", "value:a.b"}, Entries: 4}},
		ConfirmTable{Table: "a.b", Rows: 2, Unreached: []string{"u"}},
	} {
		data := Encode(cmd)
		decoded, err := Decode(data)
		if diff := cmp.Diff(cmd, decoded); err != nil || diff != "" {
			t.Error(err, diff)
		}
		got += fmt.Sprintf("%x\n", data)
	}
	golden.Check(t, "testdata/erasure-terms.golden", got)
}
