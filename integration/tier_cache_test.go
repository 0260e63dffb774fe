//go:build integration

package integration

import (
	"path"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

// cachedChunks counts the files of the disk cache.
func (s *scenario) cachedChunks() (count int) {
	s.Helper()
	for _, name := range testbed.Try(s.disks.Files.List(path.Join(s.config().DataDir, "cache"))).OrFail(s.T) {
		if strings.HasSuffix(name, ".chunk") {
			count++
		}
	}
	return count
}

func TestDeletedRecordsLeaveTheDiskCache(t *testing.T) {
	settings := []string{
		"firn.tier.cache.bytes=104857600", "firn.tier.fetch.memory.bytes=8388608", "firn.tier.read.ahead.bytes=0",
		"firn.tier.merge.bytes=0", "firn.tier.undo.ms=0",
	}
	run(t, 154, settings, func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(map[string]string{"internal.segment.bytes": "2000000"}))
		client := s.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		s.Produce(client, testbed.Numbered("events", 0, 0, 200, 100_000)...)
		client.Close()
		s.sink("events")
		fill := func(from int64) int {
			for range 3 { // the cache keeps what is downloaded again, which takes more than the memory holds
				s.ReadTo("events", 0, from, 200)
				s.Sleep(time.Minute)
			}
			return s.cachedChunks()
		}
		all := fill(0)
		s.stop()
		s.start()
		if s.Sleep(time.Minute); all < 4 || s.cachedChunks() != all {
			t.Fatalf("%d chunks were cached, and %d are after a restart", all, s.cachedChunks())
		}

		s.deleteRecords("events", 100)
		if s.Sleep(time.Minute); s.cachedChunks() >= all || s.cachedChunks() == 0 {
			t.Errorf("some records are deleted, and %d of %d chunks are left", s.cachedChunks(), all)
		}
		s.alterTopic("events", "cleanup.policy=compact", "internal.segment.bytes=100000000") // one object replaces all
		if s.Sleep(10 * time.Minute); s.cachedChunks() > 0 {
			t.Errorf("compaction has replaced the objects, and %d chunks are left", s.cachedChunks())
		}

		if fill(100) == 0 {
			t.Fatal("the compacted object is not cached")
		}
		testbed.Try(s.Admin().DeleteTopic(s.Ctx(), "events")).OrFail(t)
		s.stop()
		s.start()
		if s.Sleep(time.Minute); s.cachedChunks() > 0 {
			t.Errorf("the topic is deleted, and %d chunks are left", s.cachedChunks())
		}
	})
}
