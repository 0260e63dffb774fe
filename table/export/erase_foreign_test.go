package export

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/firnlog/firn/table/iceberg"
)

// moveFiles rewrites the data files into a directory, as an engine with write.data.path does. It stores only the files
// inside the table's location. contents has the files of earlier calls, by path.
func (w *keyedWorld) moveFiles(directory string, contents map[string][]byte) {
	ctx := w.t.Context()
	_, err := iceberg.Update(ctx, w.process(w.bucket).Table.Catalog, func(t *iceberg.Table) (*iceberg.Change, error) {
		files, err := t.Files(ctx, t.Current())
		change := &iceberg.Change{Remove: files, Rewrite: true}
		for i, f := range files {
			content := contents[f.Path]
			if key, err := t.Storage.Key(f.Path); err == nil {
				content, err = t.Storage.Read(ctx, key)
				must(w.t, err)
			}
			f.Path = fmt.Sprint(directory, "/", i, ".parquet")
			if key, err := t.Storage.Key(f.Path); err == nil {
				must(w.t, t.Storage.Write(ctx, key, content))
			}
			contents[f.Path], change.Add = content, append(change.Add, f)
		}
		return change, err
	})
	must(w.t, err)
}

func TestErasureDeletesVersionsInTheDirectoriesOfOtherEngines(t *testing.T) {
	w := newSecretWorld(t, ModeAppend)
	w.moveFiles("s3://lake/t/compacted", map[string][]byte{})
	_, err := w.erase(w.bucket, w.order())
	must(t, err)
	w.checkErased()
}

func TestErasureWaitsForSnapshotsWithFilesThatItCannotDelete(t *testing.T) {
	w, contents := newSecretWorld(t, ModeAppend), map[string][]byte{}
	w.moveFiles("s3://lake/elsewhere", contents)
	outside := w.table().Current().ID
	w.moveFiles("s3://lake/t/data", contents)
	w.export()
	erasure := w.order()
	_, err := w.erase(w.bucket, erasure)
	rejected(t, err, "s3://lake/elsewhere/")
	w.alter(iceberg.TableUpdate{Action: iceberg.RemoveSnapshots, SnapshotIDs: []int64{outside}})
	_, err = w.erase(w.bucket, erasure)
	must(t, err)
	w.checkErased()
}

// The table a.b.c is inside the location of a.b, and a catalog may put a table above the cluster's prefix.
func TestErasureKeepsTheVersionsOfTablesAndClustersInsideItsLocation(t *testing.T) {
	const id = "0123456789abcdef0123456789abcdef"
	w := newSecretWorld(t, ModeAppend)
	w.moveFiles("s3://lake/t/"+id+"/data", map[string][]byte{})
	current := []string{"c/metadata/firn-0123456789ab-1-m0", "logs/" + id + "/meta/ckpt/1.ckpt"}
	deleted := []string{
		"c/data/0.parquet", "c/_firn/dead/0.json", "logs/" + id + "/" + id + "/0/seg/0.seg",
		"dropped/metadata/firn-ba9876543210-1-m0", "dropped/data/0.parquet",
	}
	storage := w.table().Storage
	for _, key := range slices.Concat(current, deleted) {
		must(t, storage.Write(t.Context(), key, []byte("other")))
	}
	must(t, storage.Bucket.Delete(t.Context(), deleted...))
	_, err := w.erase(w.bucket, w.order())
	must(t, err)
	kept := maps.Collect(w.bucket.AllVersions())
	for _, key := range deleted {
		if _, found := kept[key]; !found {
			t.Errorf("%s can no longer be recovered", key)
		}
	}
	w.checkErased()
}
