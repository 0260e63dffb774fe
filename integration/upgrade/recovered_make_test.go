//go:build release && linux

package upgrade

import (
	"errors"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// fillRecovered stores the content of the archive called recovered.
func (s *site) fillRecovered() {
	s.start(s.ids())
	s.awaitVoters(s.size)
	s.alter("firn.backup.interval.ms", "0") // it would prevent the loss
	s.writeTopic(crossedTopic)
	s.writeTopic(waitingTopic)
	s.fillCorrupt()
	s.awaitInBucket(s.user, 1)
	s.loseRecords()
	s.send(crossedTopic, afterGap)
	s.firnFails(exitLoss, exportCrossed)

	s.alter("firn.backup.interval.ms", "1000") // the restore points then have the offsets at which the undo caps groups
	s.fillTables()
	s.writeTopic(undoneTopic)
	s.writeTopic(trimmedTopic, "remote.storage.enable=false")
	s.awaitInBucket(s.user, 1)
	s.firn("", "topic delete "+undoneTopic)
	s.firn("", "undo topic "+undoneTopic)
	s.expectRecovered()
	s.awaitInBucket(s.user, 1)

	s.stop(3)
	deleted, err := s.admin.DeleteRecords(s.t.Context(), kadm.Offsets{trimmedTopic: {0: {At: hiddenBelow}}})
	must(s.t, errors.Join(err, deleted.Error()))
}

// fillCorrupt flips a bit in the only copy of a segment before its upload.
func (s *site) fillCorrupt() {
	s.firn("", "topic create "+corruptTopic+" --replica-assignment 1 -c retention.ms=-1 -c segment.ms=1000 "+
		"-c remote.storage.enable=true -c remote.log.copy.disable=true")
	s.writeOldValues(corruptTopic)
	file, err := os.OpenFile(fmt.Sprintf("1/data/log/%s-0/%020d.log", corruptTopic, corruptOffset), os.O_WRONLY, 0)
	must(s.t, err)
	_, err = file.WriteAt([]byte{'.' ^ 1}, 500)
	must(s.t, errors.Join(err, file.Close()))
	s.firn("", "topic alter "+corruptTopic+" -c remote.log.copy.disable=false")
}

// loseRecords writes records that are not uploaded, exports one, and replaces the cluster with a restore.
func (s *site) loseRecords() {
	const disableUploads = "topic alter " + crossedTopic + " " + waitingTopic + " -c remote.log.copy.disable="
	s.firn("", disableUploads+"true")
	s.awaitCheckpoints(s.nodes[1].HTTP)
	s.send(crossedTopic, lostValue)
	s.send(waitingTopic, lostValue)
	s.firn("", exportCrossed)
	for _, node := range s.nodes {
		node.Kill()
	}
	s.restore(exitLoss)
	s.firn("", disableUploads+"false")
}

func (s *site) fillTables() {
	s.writeTopic(upsertTopic)
	s.firn("", "topic alter "+upsertTopic+" -c firn.export.table=old."+upsertTopic+" -c firn.export.interval.ms=1000 "+
		"-c firn.export.mode=upsert -c firn.export.deletes=rewrite -c firn.export.compression=snappy")
	s.expectTable(upsertTopic, oldValues(upsertTopic)[oldRecords-oldSegmentRecords:])
	s.writeBatches(upsertTopic, []*kgo.Record{{Key: []byte(oldKey(0))}})

	s.create(pricesTopic)
	s.send(pricesTopic, `{"shop":"a","price":10}`)
	s.firn("", exportPrices+" --schema infer --partition-by shop")
	s.send(pricesTopic, `{"shop":"b","price":19.5}`)
	s.firn("", exportPrices)
}
