//go:build release

package upgrade

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// TestMakeTheArchivesOfTheMigration does so once, for migrationRelease.
func TestMakeTheArchivesOfTheMigration(t *testing.T) {
	if *releaseCommit != migrationRelease {
		t.Skip("`make released-data RELEASE=" + migrationRelease + "` makes these archives")
	}
	for name, last := range map[string]func(*user){paused: (*user).fillPaused, raised: (*user).raiseToLevel1} {
		t.Run(name, func(t *testing.T) {
			archive, dir := archiveOf(migrationRelease, name), t.TempDir()
			if _, err := os.Stat(archive); err == nil {
				t.Fatalf("%s is there: what a release has stored does not change", archive)
			}
			must(t, store(t.Context(), dir, killed, func(broker string) {
				u := connect(t, broker)
				defer u.client.Close()
				last(u)
			}))
			if err := pack(archive, filepath.Join(dir, "data")); err != nil {
				t.Fatal(errors.Join(err, os.Remove(archive)))
			}
		})
	}
	t.Run(unapplied, func(t *testing.T) {
		storeCluster(t, archiveOf(migrationRelease, unapplied), (*user).changeLate)
	})
}

func (u *user) fillPaused() {
	u.writeTopic(pausedTopic, "remote.log.copy.disable=true", "retention.ms=86400000")
	u.awaitRetention()
	u.expectValues(pausedTopic, oldValues(pausedTopic))
}

func (u *user) raiseToLevel1() {
	u.await("level 1 is accepted", func(ctx context.Context) bool { return u.raiseLevel(ctx, 1) })
	u.awaitLevel(1)
}

// changeLate makes the last changes before the kill. A node syncs its Raft log for each, but its state database only
// when it deletes a log. So a node without the topics' only replicas has applied none of them after the kill.
func (u *user) changeLate() {
	for _, topic := range []string{trimmedLateTopic, deletedLateTopic} {
		_, err := u.admin.CreateTopic(u.t.Context(), 1, 1, settingsOf(historyTopic), topic)
		must(u.t, err)
		u.writeOldValues(topic)
		u.await(topic+" is in the bucket", func(ctx context.Context) bool {
			starts, _ := u.admin.ListLocalLogStartOffsets(ctx, topic)
			return starts[topic][0].Offset >= oldRecords-oldSegmentRecords
		})
	}
	u.awaitReplicas()
	deleted, err := u.admin.DeleteRecords(u.t.Context(), kadm.Offsets{trimmedLateTopic: {0: {At: lateStart}}})
	must(u.t, errors.Join(err, deleted.Error()))
	_, err = u.admin.DeleteTopic(u.t.Context(), deletedLateTopic)
	must(u.t, err)
	u.create(createdLateTopic, "max.message.bytes="+lateSetting)
}
