package command

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
)

func sampleRestoreWithUndo() RestoreTopics {
	partition := RestoredPartition{Replicas: []kafka.BrokerID{1}, Directories: []kafka.UUID{{2}}, Tiered: true, Version: 1}
	partition.Undo.Hidden[0].End, partition.Undo.Hidden[0].DueMs, partition.Undo.CleanAfterMs = 70, 900, -1
	return RestoreTopics{Topics: []RestoredTopic{{ID: kafka.TopicID{1}, Name: "a", Partitions: []RestoredPartition{partition}}}}
}

func hiddenSamples() []Command {
	tp := kafka.TopicIDPartition{ID: kafka.TopicID{1}, Partition: 2}
	return []Command{
		HideRecords{Partition: tp, LeaderEpoch: 3, From: 4, To: 500, ElapsedMs: 6000, WaitMs: 70000},
		ExpireHidden{Partition: tp, LeaderEpoch: 3, Start: 500, ElapsedMs: 6000,
			Below: Below{Reference: kafka.UUID{7}, Segments: 8, Bytes: 900}},
		ShowRecords{TopicID: tp.ID, ElapsedMs: 6000}, DropRecords{TopicID: tp.ID, ElapsedMs: 6000},
		ClampHidden{Partition: tp, LeaderEpoch: 3, LogEnd: 400},
		DelayCleaner{Partition: tp, LeaderEpoch: 3, CleanAfterMs: -1},
		sampleRestoreWithUndo(),
	}
}

func TestCommandsAboutHiddenRecordsKeepTheirEncoding(t *testing.T) {
	commands := hiddenSamples()
	var names []string
	var encoded [][]byte
	for _, cmd := range commands {
		names, encoded = append(names, cmd.Type().String()), append(encoded, Encode(cmd))
	}
	for i, stored := range checkGolden(t, "hidden.golden", names, encoded) {
		got, err := Decode(stored)
		if diff := cmp.Diff(commands[i], got); err != nil || diff != "" {
			t.Errorf("%s reads back differently (-want +got): %v\n%s", names[i], err, diff)
		}
	}
}

func TestRecordsKeptForTablesKeepTheirFormat(t *testing.T) {
	hide, restore := hiddenSamples()[0].(HideRecords), sampleRestoreWithUndo()
	undo := &restore.Topics[0].Partitions[0].Undo
	hide.ForTable, undo.ForTable, undo.TableFrom = true, true, 3
	commands := []Command{hide, restore}
	for i, stored := range checkGolden(t, "fortable.golden", []string{"hide_records", "restore_topics"},
		[][]byte{Encode(hide), Encode(restore)}) {
		got, err := Decode(stored)
		if diff := cmp.Diff(commands[i], got); err != nil || diff != "" {
			t.Errorf("%s reads back differently (-want +got): %v\n%s", commands[i].Type(), err, diff)
		}
	}
}
