//go:build release

package upgrade

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/lake"
)

func (u *upgraded) checkUndoOfRecords() {
	const topic, kept = "old-hidden", 35
	deleted, err := u.admin.DeleteRecords(u.t.Context(), kadm.Offsets{topic: {0: {Topic: topic, At: kept}}})
	must(u.t, errors.Join(err, deleted.Error()))
	u.awaitOffsets(topic, kept, oldRecords)
	u.expectValues(topic, oldValues(topic)[kept:])
	u.firn("", "undo records "+topic)
	u.awaitOffsets(topic, 0, oldRecords)
	u.expectValues(topic, oldValues(topic))
	u.expectOldObjects(topic)
}

// checkUndoOfTopic also covers the last segment, which is only on the disks when the topic is deleted.
func (u *upgraded) checkUndoOfTopic() {
	const topic = "old-deleted"
	u.firn("", "topic delete "+topic)
	u.await("the last records are uploaded", func(context.Context) bool {
		var listed view.Undo
		must(u.t, json.Unmarshal([]byte(u.firn("", "undo list -f json "+topic)), &listed))
		return len(listed.Topics) == 1 && listed.Topics[0].Partitions[0].State == view.UndoComplete
	})
	u.firn("", "undo topic "+topic)
	u.awaitOffsets(topic, 0, oldRecords)
	u.expectValues(topic, oldValues(topic))
	u.expectOldObjects(topic)
}

func (u *upgraded) checkPacking() {
	const topic = "old-packed"
	u.expectOldObjects(topic)
	plain, _ := u.remoteSegments(topic)
	u.alterTopic(topic, "firn.remote.pack", "true")
	u.firn("", "tier pack "+topic)
	u.await("all objects are packed", func(context.Context) bool {
		entries, old := u.remoteSegments(topic)
		return old == 0 && len(entries) > 0 && !slices.ContainsFunc(entries, func(e view.TierEntry) bool { return !e.Packed })
	})
	u.await("the plain objects are deleted", func(context.Context) bool {
		left := u.fleet.segmentObjects()
		return !slices.ContainsFunc(plain, func(e view.TierEntry) bool { return !e.Packed && slices.Contains(left, e.Key) })
	})
	u.expectValues(topic, oldValues(topic))
}

func (u *upgraded) checkTableAndErasure() {
	const topic, erased = "old-people", "person-7"
	u.expectOldObjects(topic)
	var rows []lake.Row
	for offset, value := range oldValues(topic) {
		rows = append(rows, lake.Row{Offset: int64(offset), Key: oldKey(offset), Value: value})
	}
	u.firn("", "topic alter "+topic+" -c firn.export.table=old.people -c firn.export.interval.ms=1000")
	u.await("the table has the old records", func(ctx context.Context) bool {
		got, err := lake.Rows(ctx, "file://"+u.fleet.bucket()+"/lake/old/people")
		return err == nil && slices.Equal(got, rows)
	})
	id := u.topicFolder(topic)
	search := func() []string { return u.filesWith("of "+erased, id, topic+"-0") }
	if found := search(); len(found) < oldSegments-1+len(u.fleet.nodes) {
		u.t.Fatalf("before the erasure, the search finds only %v", found)
	}

	var erasure view.Erasure
	must(u.t, json.Unmarshal([]byte(u.firn(erased+"\n", "erase "+topic+" --keys - --wait -f json")), &erasure))
	if r := erasure.Receipt; r == nil || erasure.Records != oldSegments || r.TableRows != oldSegments {
		u.t.Errorf("the erasure is %+v with the receipt %+v, want %d records and rows", erasure, r, oldSegments)
	}
	if found := search(); len(found) > 0 {
		u.t.Errorf("after the erasure, the records are in %v", found)
	}
	rows = slices.DeleteFunc(rows, func(row lake.Row) bool { return row.Key == erased })
	got, err := lake.Rows(u.t.Context(), "file://"+u.fleet.bucket()+"/lake/old/people")
	if err != nil || !slices.Equal(got, rows) {
		u.t.Errorf("the table has %d rows, which differ from the %d that were not erased: %v", len(got), len(rows), err)
	}
	var values []string
	for _, row := range rows {
		values = append(values, row.Value)
	}
	u.expectValues(topic, values)
}

// topicFolder is the name of a topic's folder in the bucket.
func (u *upgraded) topicFolder(topic string) string {
	entries, _ := u.remoteSegments(topic)
	return filepath.Base(filepath.Join(entries[0].Key, "..", "..", ".."))
}

// filesWith searches a topic's objects and logs for uncompressed text, which is how the last release has stored it.
func (u *upgraded) filesWith(text, bucketFolder, logFolder string) (found []string) {
	objects, _ := filepath.Glob(filepath.Join(u.fleet.bucket(), "*", bucketFolder, "0", "seg", "*"))
	logs, _ := filepath.Glob(filepath.Join(u.fleet.root, "*", "data", "log*", logFolder+"*", "*"))
	for _, path := range append(objects, logs...) {
		data, err := os.ReadFile(path)
		if !errors.Is(err, fs.ErrNotExist) { // the nodes are running
			must(u.t, err)
		}
		if bytes.Contains(data, []byte(text)) {
			found = append(found, path)
		}
	}
	return found
}

func (u *upgraded) checkReadReplica() {
	const topic, uploaded = "old-shared", oldRecords - oldSegmentRecords
	u.expectOldObjects(topic)
	replica := u.startNode(u.fleet.today, "firn.attach=file://"+u.fleet.bucket(), "firn.attach.poll.ms=200",
		"auto.create.topics.enable=false")
	replica.awaitOffsets(topic, 0, uploaded)
	if got := replica.read(topic, uploaded)[:uploaded]; !slices.Equal(got, oldValues(topic)[:uploaded]) {
		u.t.Errorf("the read replica has %.30q", got)
	}
}
