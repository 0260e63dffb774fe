//go:build integration || release

package upgrade

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/httpapi"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/state"
)

// Two archives of release 0.3 have a state that a higher feature level would treat differently, besides the content
// that TestWhatReleasesHaveStoredOpens checks.
const (
	paused    = "paused"               // a killed node with pausedTopic
	unapplied = "unapplied-" + ofThree // the nodes were killed before their state databases had the last changes

	// pausedTopic is tiered, but has had remote.log.copy.disable=true from the start. It has oldValues, which are older
	// than its retention.ms: below feature level 3, retention does not run on it.
	pausedTopic = "paused"

	// The unapplied changes delete the records of trimmedLateTopic below lateStart, delete deletedLateTopic, and create
	// createdLateTopic with lateSetting. The first two are tiered, and had oldValues.
	trimmedLateTopic = "trimmed-late"
	deletedLateTopic = "deleted-late"
	createdLateTopic = "created-late"
	lateStart        = 25
	lateSetting      = "654321" // max.message.bytes
	lateChanges      = 3
)

func unpackMigration(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	must(t, unpack(archiveOf(release03, name), dir))
	return dir
}

// The old bucket has neither the topic nor its records, so only a restore after the upgrade can have them.
func TestATopicWhoseUploadsWereAlwaysPausedKeepsItsRecords(t *testing.T) {
	dir := unpackMigration(t, paused)
	expectKept := func(n *node) {
		t.Helper()
		n.awaitRetention()
		n.awaitOffsets(pausedTopic, 0, oldRecords)
		n.expectValues(pausedTopic, oldValues(pausedTopic))
	}
	n := start(t, dir)
	n.expectLevel(feature.Lowest)
	expectKept(n)
	n.stop()

	n = start(t, dir, "remote.log.manager.task.interval.ms=200", "firn.tier.roll.ms=1000")
	expectKept(n)
	n.alterTopic(pausedTopic, "remote.log.copy.disable", "false")
	n.await("the records are uploaded", func(ctx context.Context) bool {
		var objects view.TierObjects
		err := httpapi.Get(ctx, n.HTTPAddr(), view.PathTier+"/"+pausedTopic, &objects)
		return err == nil && len(objects.Entries) >= oldSegments
	})
	expectKept(n)
	n.stop()
	expectKept(restoreFrom(t, dir))
}

// awaitRetention waits until retention has run, as it shows on a new topic with old records.
func (u *user) awaitRetention() {
	u.t.Helper()
	topic := fmt.Sprint("expiring-", time.Now().UnixNano())
	u.writeTopic(topic, "retention.ms=86400000", "remote.storage.enable=false")
	u.await("retention deletes old records", func(ctx context.Context) bool {
		starts, _ := u.admin.ListStartOffsets(ctx, topic)
		return starts[topic][0].Offset > 0
	})
	_, err := u.admin.DeleteTopic(u.t.Context(), topic)
	must(u.t, err)
}

func TestUnappliedRaftEntriesOfAReleaseHaveTheirOriginalEffect(t *testing.T) {
	dir := unpackMigration(t, unapplied)
	var counts []uint64
	for _, id := range []string{"1", "2", "3"} {
		counts = append(counts, unappliedEntries(t, filepath.Join(dir, id, "data", "metadata")))
	}
	t.Logf("the nodes have %v unapplied entries", counts)
	if slices.Min(counts) == 0 || slices.Max(counts) < lateChanges {
		t.Fatal("the archive has too few")
	}
	dirs, settings := archivedCluster(t, dir)
	for _, n := range startAll(t, dirs, settings) {
		n.expectLevel(feature.Lowest)
		n.awaitOffsets(trimmedLateTopic, lateStart, oldRecords)
		n.expectValues(trimmedLateTopic, oldValues(trimmedLateTopic)[lateStart:])
		configs, err := n.admin.DescribeTopicConfigs(t.Context(), createdLateTopic)
		if got := value(configs, "max.message.bytes"); err != nil || got != lateSetting {
			t.Errorf("the new topic has max.message.bytes=%s: %v", got, err)
		}
		topics, err := n.admin.ListTopics(t.Context(), deletedLateTopic)
		if err != nil || !errors.Is(topics[deletedLateTopic].Err, kerr.UnknownTopicOrPartition) {
			t.Errorf("the deleted topic is %+v: %v", topics[deletedLateTopic], err)
		}
	}
}

// unappliedEntries counts the entries in a stopped node's Raft log that its state database lacks.
func unappliedEntries(t *testing.T, metadataDir string) uint64 {
	t.Helper()
	database := func(name string) state.Options {
		return state.Options{
			FS: pebblevfs.Default, Dir: filepath.Join(metadataDir, name), Logger: slog.New(slog.DiscardHandler), ReadOnly: true,
		}
	}
	end, err := metastore.ReadPosition(database("raft"))
	must(t, err)
	db, err := state.Open(database("state"))
	must(t, err)
	applied, err := db.Space(state.SpaceApplied).Get(nil)
	must(t, errors.Join(err, db.Close()))
	if len(applied) == 0 {
		return end.Index
	}
	return end.Index - binary.BigEndian.Uint64(applied)
}
