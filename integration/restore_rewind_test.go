//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
)

// A job copies a backlog of old records, ten a minute. Its input is in the bucket, and the end of its output is not.
func TestARestoreRewindsGroupsToWhereEveryPartitionIsComplete(t *testing.T) {
	run(t, 113, fewJournals, func(s *scenario) {
		s.CreateTopic("input", 1, testbed.Tiered(nil))
		s.CreateTopic("output", 1, testbed.Tiered(map[string]string{"internal.segment.bytes": "10000000"}))
		client := s.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
		for some := range chunks(testbed.Numbered("input", 0, 0, 1000, 10), 100) {
			s.Produce(client, some...)
		}
		for minute := range 100 {
			s.Produce(client, testbed.Numbered("output", 0, 10*minute, 10, 10)...)
			s.commitAt("job", "input", int64(10*minute+10))
			s.Produce(client, testbed.Numbered("input", 0, 1000+minute, 1, 15_000)...) // fills a segment
			s.Sleep(time.Minute)
		}
		client.Close()
		s.commitAt("late", "input", 900)
		s.checkpointed()
		s.loseDisks()

		plan := func(options firn.RestoreOptions) *firn.RestoreReport {
			options.DryRun = true
			return testbed.Try(s.tryRestore(options, s.disks.Bucket)).OrFail(t)
		}
		plain := plan(firn.RestoreOptions{})
		output := endOf(t, plain, "output")
		if output.End == 0 || output.End >= 1000 || plain.CompleteUntil == "" || plain.CompleteUntil != output.CompleteUntil ||
			plain.CompleteUntil >= endOf(t, plain, "input").CompleteUntil || len(plain.Rewinds) > 0 {
			t.Fatalf("without rewinding: %+v", plain)
		}
		if now := plan(firn.RestoreOptions{RewindGroups: true, RewindTo: time.Now()}); len(now.Rewinds) > 0 {
			t.Errorf("rewound to now: %+v", now.Rewinds)
		}
		long := plan(firn.RestoreOptions{RewindGroups: true, RewindTo: time.Now().Add(-24 * time.Hour)})
		if len(long.Rewinds) != 2 || long.Rewinds[0].Restored != 0 || long.RewoundTo != "" {
			t.Errorf("rewound to before all checkpoints: %+v", long)
		}

		s.restore(firn.RestoreOptions{RewindGroups: true})
		const halfAnHour = 310 // records
		if got := s.committedAt("job", "input"); got > output.End || got < output.End-halfAnHour {
			t.Errorf("the job continues at %d, and its output ends at %d", got, output.End)
		}
		if got := s.committedAt("late", "input"); got != 0 {
			t.Errorf("a group that had no offset at that time continues at %d", got)
		}
	})
}
