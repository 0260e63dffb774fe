package export

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/table/iceberg"
)

// recreate replaces the topic with an empty one in a new cluster, and allows the table to continue with it.
func (w *tableWorld) recreate(partitions int) {
	w.request.ContinueAfter = w.request.TopicID.Hex()
	w.request.TopicID[0]++
	w.logs, w.epochs = make([]partitionLog, partitions), []epochStart{{}}
}

func TestRecreatedTopicContinuesATableOnlyWithTheEarlierID(t *testing.T) {
	w := newTableWorld(t, 2)
	w.add(0, "a", "b")
	w.elect(5, 2)
	w.add(0, "c")
	w.add(1, "d")
	w.export()
	w.recreate(1)
	w.add(0, "e")
	earlier := w.request.ContinueAfter
	for _, w.request.ContinueAfter = range []string{"", w.request.TopicID.Hex()} {
		_, err := w.try(w.bucket)
		rejected(t, err, "--continue-after "+earlier)
	}
	w.request.ContinueAfter = earlier
	result := w.export()
	same(t, []int{int(result.Rows), len(result.Gaps), len(result.Diverged)}, []int{1, 0, 0})
	same(t, w.table().Properties[keyEpochs], "")
	for _, w.request.ContinueAfter = range []string{earlier, ""} { // the flag may stay, or be removed
		w.add(0, "f")
		same(t, w.export().Rows, int64(1))
	}
	w.checkEachOnce()

	// The earlier topic would be exported twice, also if an undo has brought it back under another name.
	w.request.ContinueAfter, w.request.TopicID = w.request.TopicID.Hex(), kafka.TopicID{7}
	for _, w.request.Topic = range []string{"events", "old"} {
		_, err := w.try(w.bucket)
		rejected(t, err, "has since continued")
		_, err = w.process(w.bucket).Erase(t.Context(), w.wanted(), Erasure{})
		rejected(t, err, "has since continued")
	}
}

func TestRecreatedTopicDropsAnUncommittedPlanOfTheEarlierOne(t *testing.T) {
	w := newTableWorld(t, 1)
	w.add(0, "a")
	w.export()
	w.add(0, "b")
	w.write()
	w.recreate(1)
	w.add(0, "c")
	w.write() // the new topic's first plan is interrupted too
	w.request.ContinueAfter = ""
	w.export()
	same(t, w.rows(), []string{"0/0", "0/0"})
	same(t, earlierTopics(w.table()), []string{kafka.TopicID{7}.Hex()})
}

func TestRecreatedTopicKeepsItsPositionAfterARollback(t *testing.T) {
	w := newTableWorld(t, maxSummaryPartitions+2)
	w.add(maxSummaryPartitions+1, "a")
	w.export()
	earlier := w.table().Current()
	w.recreate(maxSummaryPartitions + 1)
	w.add(0, "b")
	w.export()
	first := w.table().Current()
	w.logs = append(w.logs, partitionLog{})
	w.add(maxSummaryPartitions+1, "c")
	w.export()
	for _, snapshot := range []*iceberg.Snapshot{first, earlier} {
		w.rollBack(snapshot)
		w.export()
		w.checkEachOnce()
	}
}

func TestRecreatedTopicUpsertsIntoTheEarlierRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKeyedWorld(t, 2)
		w.policy = Compaction{Compacts: true, DeleteRetention: time.Hour}
		for _, key := range []string{"a", "b", "stays", "replaced", "deleted", "returns"} {
			w.put(0, key, "old")
		}
		w.clock += 100
		w.put(0, "returns", "")
		w.export()
		w.recreate(2)
		w.clock -= 100 // the earlier topic's deletion must not hide a record of the new one
		w.put(0, "replaced", "new")
		w.put(1, "deleted", "")
		w.put(1, "returns", "new")
		w.export()
		w.checkState()
		w.checkNoted("keeps the rows of the earlier topic", true)

		// A late run removes the rows whose keys have vanished from the log, but not those of the earlier topic.
		time.Sleep(2 * time.Hour)
		w.logs[0].end++
		w.put(0, "late", "new")
		w.export()
		w.checkNoted("reading the whole topic again", true)
		w.checkState()
	})
}

func TestRecreatedTopicCannotContinueADebeziumTable(t *testing.T) {
	w := newKeyedWorld(t, 1)
	w.request.Layout.Mode, w.request.Layout.Schema = ModeDebezium, SchemaInfer
	w.put(0, `{"id":1}`, `{"op":"c","after":{"id":1},"source":{}}`)
	w.export()
	w.recreate(1)
	_, err := w.try(w.bucket)
	rejected(t, err, "does not work with --mode debezium")
}

func TestRecreatedTopicErasesTheEarlierRowsAndDeadLetters(t *testing.T) {
	for _, mode := range []string{ModeAppend, ModeUpsert} {
		t.Run(mode, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newSecretWorld(t, mode)
				w.export()
				w.recreate(1)
				w.put(0, "new", "v")
				_, err := w.erase(w.bucket, w.order())
				rejected(t, err, "an earlier topic")
				w.export()
				_, err = w.erase(w.bucket, w.order())
				must(t, err)
				w.checkErased()
			})
		})
	}
}

func TestRecreatedTopicKeepsTheEarlierRowAtAnErasedOffset(t *testing.T) {
	for _, mode := range []string{ModeAppend, ModeUpsert} {
		w := newKeyedWorld(t, 1)
		w.request.Layout.Mode, w.request.Layout.Bytes = mode, "string"
		times := map[string]int64{}
		for _, topic := range []string{"old", "new"} {
			if topic == "new" {
				w.recreate(1)
			}
			for _, value := range []string{"v", "\xff"} { // a row and a dead letter
				w.put(0, topic+fmt.Sprint(value[0]), value)
				times[topic+fmt.Sprint(value[0])] = w.clock
			}
			w.export()
		}
		rows, err := w.erase(w.bucket, Erasure{
			ID: "e", Ends: []int64{2}, OrderedMs: w.clock + 1, Selects: func(int32, int64, []byte) bool { return true },
			IsOther: func(_ int32, _, timestampMs int64, key []byte) bool {
				if timestampMs != times[string(key)] {
					t.Errorf("%q has the timestamp %d, want %d", key, timestampMs, times[string(key)])
				}
				return key[0] == 'o'
			},
		})
		must(t, err)
		same(t, rows, int64(2))
	}
}

func TestRecreatedTopicUpsertsWinOverNewerTimestampsOfTheEarlierOne(t *testing.T) {
	for name, emptyRun := range map[string]bool{"with records": false, "empty at first": true} {
		t.Run(name, func(t *testing.T) {
			w := newKeyedWorld(t, 2)
			w.clock = 100
			for _, key := range []string{"replaced", "deleted", "returns"} {
				w.put(0, key, "old")
			}
			w.put(0, "returns", "")
			w.export()
			w.recreate(3)
			w.clock = 10
			if emptyRun { // an import keeps the times of its events
				w.export()
			}
			w.put(2, "replaced", "new")
			w.put(2, "deleted", "")
			w.put(2, "returns", "new")
			w.put(0, "moved", "newer")
			w.export()
			w.checkState()
			w.checkNoted("may be of the earlier topic", false)

			// Both topics have used the row's offset, so the later timestamp wins.
			w.clock = 0
			w.put(1, "moved", "older")
			w.model["moved"] = "newer"
			w.export()
			w.checkState()
			w.checkNoted("keeps 1 row that may be of the earlier topic", true)
		})
	}
}
