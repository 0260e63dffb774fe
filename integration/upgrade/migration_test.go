//go:build integration || release

package upgrade

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/state"
)

// Three archives of release 0.3 have a state that a higher feature level would treat differently, besides the content
// that TestWhatReleasesHaveStoredOpens checks.
const (
	migrationRelease = "49a8531e"

	paused    = "paused"               // a killed node with pausedTopic
	raised    = "level1"               // a killed single node that an operator has raised to feature level 1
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
	must(t, unpack(archiveOf(migrationRelease, name), dir))
	return dir
}

// The records survive the upgrade, and also the newest level if the operator follows the upgrade guide.
func TestATopicWhoseUploadsWereAlwaysPausedKeepsItsRecords(t *testing.T) {
	dir := unpackMigration(t, paused)
	n := start(t, dir)
	n.expectValues(pausedTopic, oldValues(pausedTopic))
	n.awaitRetention()
	n.expectValues(pausedTopic, oldValues(pausedTopic))

	n.alterTopic(pausedTopic, "retention.ms", "-1")
	n.await("the newest level is accepted", func(ctx context.Context) bool { return n.raiseLevel(ctx, newestLevel) })
	n.awaitRetention()
	n.stop()
	start(t, dir).expectValues(pausedTopic, oldValues(pausedTopic))
}

// awaitRetention waits until retention has run, as it shows on a new topic with old records.
func (u *user) awaitRetention() {
	u.t.Helper()
	const topic = "expiring"
	u.writeTopic(topic, "retention.ms=86400000", "remote.storage.enable=false")
	u.await("retention deletes old records", func(ctx context.Context) bool {
		starts, _ := u.admin.ListStartOffsets(ctx, topic)
		return starts[topic][0].Offset > 0
	})
	_, err := u.admin.DeleteTopic(u.t.Context(), topic)
	must(u.t, err)
}

func TestASingleNodeThatWasRaisedToLevel1ReachesTheNewestLevel(t *testing.T) {
	dir := unpackMigration(t, raised)
	n := start(t, dir)
	n.awaitLevel(1)
	n.await("the newest level is accepted", func(ctx context.Context) bool { return n.raiseLevel(ctx, newestLevel) })
	n.stop()

	n = start(t, dir)
	n.awaitLevel(newestLevel)
	for _, topic := range []string{plainTopic, historyTopic, latestTopic, ledgerTopic} {
		n.expect(topic, recordsOf(topic))
	}
	n.expectState()
}

func TestUnappliedRaftEntriesOfAReleaseHaveTheirOriginalEffect(t *testing.T) {
	dir := unpackMigration(t, unapplied)
	var counts []uint64
	for _, id := range []string{"1", "2", "3"} {
		counts = append(counts, unappliedEntries(t, filepath.Join(dir, id, "data", "metadata")))
	}
	if t.Logf("the nodes have %v unapplied entries", counts); slices.Min(counts) == 0 || slices.Max(counts) < lateChanges {
		t.Fatal("the archive has too few")
	}
	for _, n := range startArchivedCluster(t, dir) {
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
