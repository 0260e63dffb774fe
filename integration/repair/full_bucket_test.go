//go:build integration

package repair

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func (s *site) fill() {
	s.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.On(objectstore.OpPut), Then: objectstoretest.Refuse()},
		objectstoretest.Rule{When: objectstoretest.On(objectstore.OpPutIfAbsent), Then: objectstoretest.Refuse()})
}

// freeFullBucket fills the bucket, and then frees an expired topic and a deleted one. Topic t stays.
func (s *site) freeFullBucket() {
	for topic, setting := range map[string]string{
		"expired": "firn.undo.ms=0", "deleted": "firn.undo.ms=0", "kept": "firn.remote.delete=false",
	} {
		s.Create(topic, 1, "remote.storage.enable=true", setting)
		s.upload(topic, "x", "y")
	}
	s.fill()
	s.DeleteTopic("deleted")
	s.DeleteTopic("kept")
	s.Must(s.Alter("expired", "retention.ms", "1"))
	time.Sleep(time.Minute)
	s.Post(view.PathGarbage, "")
	time.Sleep(time.Second)
	s.Equal("segments in the full bucket", len(s.objects(".seg")), 8)
	s.Post(view.PathGarbage+"?without_checkpoint=true", "")
	s.Equal("segments afterwards", len(s.objects(".seg")), 4)
}

func TestFullBucketIsFreedAndRestored(t *testing.T) {
	atSite(t, func(s *site) {
		s.freeFullBucket()
		s.Bucket.SetRules()
		s.upload("t", "c")
		s.lose()
		s.Restore(kafka.UUID{})
		s.Equal("records", s.words("t"), "a b c")
		testbed.ExpectWords(s.T, s.verify(), `"findings":[]`)
	})
}

func TestFullBucketIsRestoredBeforeItsNextCheckpoint(t *testing.T) {
	atSite(t, func(s *site) {
		s.freeFullBucket()
		s.lose()
		roots := s.objects(".ckpt") // the restore would go back to a checkpoint from before the uploads
		for _, root := range roots[:len(roots)-1] {
			s.Must(s.store.Delete(s.Ctx(), root.Key))
		}
		_, err := s.restore(firn.RestoreOptions{})
		testbed.ExpectWords(s.T, fmt.Sprint(err), "--allow-damaged")
		report := testbed.Try(s.restore(firn.RestoreOptions{AllowDamaged: true})).OrFail(s.T)
		missing := map[string]int{}
		for _, topic := range report.Topics {
			missing[topic.Name] = len(topic.Partitions[0].Damaged)
		}
		s.Equal("missing objects", missing, "map[deleted:2 expired:2 kept:0 t:0]")
		s.Start()
		s.Equal("records", s.words("t"), "a b")
		testbed.Try(s.Admin().DeleteRecords(s.Ctx(), testbed.At("expired", 0, 2))).OrFail(s.T)
		s.upload("expired", "z")
		s.Equal("records after the expired ones", s.words("expired"), "z")
	})
}

func TestFullBucketIsFreedWhileAnUploadIsPending(t *testing.T) {
	for name, undoMs := range map[string]string{"no undo": "0", "undo is over": "60000", "dropped": "86400000"} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				s.Create("expired", 1, "remote.storage.enable=true", "firn.undo.ms="+undoMs)
				s.upload("expired", "x", "y")
				s.fill()
				s.upload("expired", "z")
				testbed.Try(s.Admin().DeleteRecords(s.Ctx(), testbed.At("expired", 0, 2))).OrFail(s.T)
				time.Sleep(10 * time.Second)
				if name == "dropped" {
					s.Post(view.PathUndoDrop+"/expired", "")
				}
				time.Sleep(5 * time.Minute)
				s.Post(view.PathGarbage+"?without_checkpoint=true", "")
				s.Equal("segments afterwards", len(s.objects(".seg")), 2)
			})
		})
	}
}
