//go:build integration

package importing

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/replay"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// writeHistory fills the topic history with one record a minute, in three partitions. It returns their keys.
func (s *site) writeHistory(count, valueBytes int) (keys []string) {
	keep := map[string]*string{"retention.ms": new("-1")}
	testbed.Try(s.Admin().CreateTopic(s.Ctx(), 3, int16(len(s.Voters)), keep, "history")).OrFail(s.T)
	var records []*kgo.Record
	for n := range count {
		keys = append(keys, fmt.Sprint(n))
		records = append(records, &kgo.Record{
			Topic: "history", Partition: int32(n % 3), Key: []byte(keys[n]), Value: make([]byte, valueBytes),
			Timestamp: time.Date(1999, 1, 1, 0, n, 0, 0, time.UTC),
		})
	}
	client := s.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	s.Must(testbed.InitProducerID(client))
	s.Produce(client, records...)
	return keys
}

// startReplay replays the history into t in the background, with new timestamps so that t keeps the records.
func (s *site) startReplay(flags string) <-chan outcome {
	over, scratch := make(chan outcome, 1), s.TempDir()
	go func() {
		var output, messages bytes.Buffer
		command := replay.Command()
		command.SilenceUsage, command.SilenceErrors = true, true
		command.SetArgs(append(strings.Fields("history --to t --repartition --new-timestamps --from-brokers -f json "+
			"--compression none "+flags), "--brokers", strings.Join(s.Brokers, ","), "--scratch", scratch))
		command.SetOut(&output)
		command.SetErr(&messages)
		o := outcome{err: command.ExecuteContext(s.context())}
		o.messages = messages.String()
		_ = json.Unmarshal(output.Bytes(), &o) // a run that fails at its start has no result
		over <- o
	}()
	return over
}

func (s *site) expectReplayed(keys []string, o outcome) {
	s.Helper()
	s.Log(o.messages)
	s.Must(o.err)
	size := 0
	for _, record := range s.expectNumbers(keys) {
		size += len(record.Key) + len(record.Value)
	}
	s.Equal("records, bytes, earlier", []int{o.Records, o.Bytes, o.Earlier}, []int{len(keys), size, 0})
}

// runJob commits the end of t for the group job at an interval, until the replay is over or has had limit commits.
func (s *site) runJob(interval time.Duration, over <-chan outcome, limit int) {
	for ; len(over) == 0 && limit > 0; limit-- {
		time.Sleep(interval)
		ends := testbed.Try(s.Admin().ListCommittedOffsets(s.Ctx(), "t")).OrFail(s.T)
		s.CommitOffsets("job", "t", ends["t"][0].Offset)
	}
}

func TestReplayOutlastsAnOutage(t *testing.T) {
	for name, outage := range outages() {
		t.Run(name, func(t *testing.T) {
			atSite(t, 3, nil, func(s *site) {
				keys, paused := s.writeHistory(600, 10), s.pauseAt(3)
				over := s.startReplay("--speed 6000x")
				<-paused
				outage(s)
				s.expectReplayed(keys, <-over)
			})
		})
	}
}

//suite:compat
func TestReplayCountsEachRecordOnceWhereverItLosesTheCluster(t *testing.T) {
	for _, key := range []kmsg.Key{kmsg.Fetch, kmsg.EndTxn, kmsg.AddOffsetsToTxn} {
		for nth := int64(1); nth <= 3; nth++ {
			t.Run(fmt.Sprint(key.Name(), nth), func(t *testing.T) {
				atSite(t, 1, nil, func(s *site) {
					keys := s.writeHistory(150, 10)
					lost := s.at(key, nth, func() { s.refuseUntil.Store(time.Now().Add(100 * time.Second).UnixMilli()) })
					s.expectReplayed(keys, <-s.startReplay("--rate 100 --timeout 2m"))
					<-lost
				})
			})
		}
	}
}

func TestReplayKeepsToAQuota(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		keys := s.writeHistory(3000, 1000)
		s.setQuota(10_000)
		s.TakesSeconds(250, 400, func() { s.expectReplayed(keys, <-s.startReplay("")) })
	})
}

func TestReplayFollowsTheClock(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		keys := s.writeHistory(61, 10)
		var o outcome
		s.TakesSeconds(60, 63, func() { o = <-s.startReplay("--speed 60x") })
		s.expectReplayed(keys, o)
		testbed.ExpectWords(s.T, o.messages, "about 5", "seconds left: a higher --speed shortens that")
	})
}

func TestReplayEstimatesItsDurationFromTheJobsCommits(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		keys := s.writeHistory(120, 10)
		over := s.startReplay("--pace-group job --lead 5m")
		s.runJob(30*time.Second, over, 25)
		o := <-over
		s.expectReplayed(keys, o)
		testbed.ExpectWords(s.T, o.messages, "about 9 minutes left: group job takes 30 seconds for each 5 minutes",
			"commit.interval.ms=100")
	})
}

func TestReplayReportsAStoppedJobAndKeepsItsPosition(t *testing.T) {
	settings := []string{"offsets.retention.minutes=3", "offsets.retention.check.interval.ms=10000"}
	atSite(t, 1, settings, func(s *site) {
		keys := s.writeHistory(30, 10)
		over := s.startReplay("--pace-group job --lead 9m")
		s.runJob(time.Second, over, 1)
		time.Sleep(5 * time.Minute)
		s.Crash(machine.LoseNothing, 1) // so that the replay needs its stored position
		s.Start(1)
		time.Sleep(2 * time.Minute)
		s.Equal("records while the job is stopped", len(s.CommittedRecords("t")), 20)
		s.runJob(time.Second, over, 60)
		o := <-over
		s.expectReplayed(keys, o)
		testbed.ExpectWords(s.T, o.messages, "waiting for group job at event time 1999-01-01T00:19:00Z: it has not advanced "+
			"for 30 seconds, and is Empty with 0 members; its slowest partition is 0 of topic t, where it is at offset 11 "+
			"and must reach 21")
		s.Equal("reports", strings.Count(o.messages, "waiting for group job"), 7)
	})
}

func TestReplayReportsAStuckPartitionOfATargetWithLiveTraffic(t *testing.T) {
	atSite(t, 1, nil, func(s *site) {
		testbed.Try(s.Admin().UpdatePartitions(s.Ctx(), 2, "t")).OrFail(s.T)
		s.Sleep(time.Second)
		s.writeHistory(60, 10)
		over, live := s.startReplay("--pace-group job --lead 9m"), s.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for round := range 70 { // for ten minutes, the job is stuck in partition 0 and reads live records in partition 1
			time.Sleep(10 * time.Second)
			s.Produce(live, &kgo.Record{Topic: "t", Partition: 1})
			ends := testbed.Try(s.Admin().ListCommittedOffsets(s.Ctx(), "t")).OrFail(s.T)
			if round < 60 {
				s.CommitOffsets("job", "t", 0, ends["t"][1].Offset)
			} else {
				s.CommitOffsets("job", "t", ends["t"][0].Offset, ends["t"][1].Offset)
			}
		}
		if o := <-over; !strings.Contains(o.messages, "its slowest partition is 0") {
			s.Errorf("the replay has waited for ten minutes, and said only (%v):\n%s", o.err, o.messages)
		}
	})
}

func TestReplayWarnsThatAnEarlierRunWasNotOrdered(t *testing.T) {
	for flags, warns := range map[string]bool{"--in-order=false": true, "--in-order": false} {
		t.Run(flags, func(t *testing.T) {
			atSite(t, 1, nil, func(s *site) {
				s.writeHistory(600, 10)
				s.at(kmsg.EndTxn, 4, func() { s.refuseUntil.Store(time.Now().Add(time.Minute).UnixMilli()) })
				<-s.startReplay(flags + " --rate 50")
				s.Sleep(time.Minute)
				over := s.startReplay("--pace-group job --lead 10h")
				s.runJob(time.Second, over, 100)
				o := <-over
				s.Must(o.err)
				s.Equal("continued, and warned", []bool{o.Earlier > 0, strings.Contains(o.messages, "did not order")},
					[]bool{true, warns})
			})
		})
	}
}
