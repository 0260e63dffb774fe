package maintain

import (
	"encoding/json"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/table/iceberg"
)

func TestTheGoldenNoteIsReadOnlyByItsTable(t *testing.T) {
	w, golden := newWorld(t, nil), must(os.ReadFile("testdata/expiring-v1.golden"))
	table := w.load()
	must(w.memory.PutIfAbsent(t.Context(), noteKey, golden))
	w.expect(len(must(readNote(t.Context(), table)).Snapshots), 0)
	table.UUID = "5f0c1c1e-8d55-4f6b-9f43-0d1c6b7a2e10"
	n := must(readNote(t.Context(), table))
	w.expect(n.Snapshots[0].ManifestList, "s3://lake/t/metadata/snap-7.avro")
	w.expect(string(must(json.Marshal(n)))+"\n", string(golden))
}

func TestATagKeepsTheFilesThatItsExpiredChildHad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		for _, tag := range []string{"first", "second"} {
			w.add(1, 1)
			w.setRef(tag, iceberg.Tag, w.load().Current().ID)
		}
		w.add(1, 1)
		w.setRef(iceberg.Main, iceberg.Branch, w.load().Refs["first"].SnapshotID)
		w.add(1, 1)
		w.check()
		time.Sleep(2 * defaultMaxAge)
		w.expect(w.maintain(), Report{ExpiredSnapshots: 1, DeletedFiles: 3})
		w.checkNoOrphans()
	})
}
