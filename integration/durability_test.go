//go:build integration

package integration

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
)

func TestDurabilityCleanShutdownChangesNothing(t *testing.T) {
	testbed.InScenario(t, 1, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 2, nil)
		first, second := testbed.Numbered("events", 0, 0, 1000, 100), testbed.Numbered("events", 1, 0, 10, 100)
		s.Produce(s.Client(), first...)
		s.Produce(s.Client(), second...)
		epoch := s.LeaderEpoch("events", 0)
		for range 2 {
			s.Restart()
			testbed.ExpectSame(t, s.Read("events", 0, 0), first)
			testbed.ExpectSame(t, s.Read("events", 1, 0), second)
		}
		if now := s.LeaderEpoch("events", 0); now != epoch {
			t.Errorf("leader epoch %d after a clean stop, want %d as before", now, epoch)
		}
		s.Stop()
		s.VerifyLogs()
	})
}

// A pitfall for brokers: leader epochs are 0 or −1 although known, or decrease. Correct behaviour: Every partition has
// an epoch from its creation, and a new one after an unclean shutdown.
func TestDurabilityUncleanShutdownStartsOneLeaderEpoch(t *testing.T) {
	for what := range machine.Loss(testbed.NumberOfLossKinds) {
		t.Run(what.String(), func(t *testing.T) {
			testbed.InScenario(t, 2, nil, func(s *testbed.Scenario) {
				s.CreateTopic("events", 2, nil)
				sent := testbed.Numbered("events", 0, 0, 1000, 100)
				s.Produce(s.Client(), sent...)
				before := s.LeaderEpoch("events", 0)
				s.Crash(what)
				for partition := range int32(2) {
					if now := s.LeaderEpoch("events", partition); now != before+1 {
						t.Errorf("partition %d has leader epoch %d, want %d", partition, now, before+1)
					}
				}
				testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
				s.Restart()
				if now := s.LeaderEpoch("events", 0); now != before+1 {
					t.Errorf("leader epoch %d after a clean stop, want %d", now, before+1)
				}
			})
		})
	}
}

// TestDurabilityOfAcknowledgedAndReadRecordsInPowerLoss cuts the power again and again, each time at some operation on the
// disk of the logs, under a producer and a consumer that live on.
//
// A pitfall for brokers: the last stable offset decreases; the list of aborted transactions is wrongly present or
// absent. Correct behaviour: Readable records stay readable across crashes. The list is null for read_uncommitted and
// present for read_committed.
//
//suite:compat
func TestDurabilityOfAcknowledgedAndReadRecordsInPowerLoss(t *testing.T) {
	const rounds = 8
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testbed.InScenario(t, seed, nil, func(s *testbed.Scenario) {
				var known testbed.Ledger
				countdown := s.CutAtFileOperation()
				s.CreateTopic("events", 1, map[string]string{
					"internal.segment.bytes": "5000", "index.interval.bytes": "300",
				})
				stopFollowing := s.Follow("events", 0, &known)
				producer := s.NewStream(&known, kgo.ProducerBatchMaxBytes(4000)) // a batch fits into a segment
				for round := range rounds {
					countdown.Store(1 + s.Random.Int64N(60))
					for i := range 25 {
						producer.Send(testbed.Numbered("events", 0, 1000*round+10*i, 1+s.Random.IntN(10), s.Random.IntN(300))...)
						time.Sleep(time.Duration(s.Random.IntN(5)) * time.Millisecond)
					}
					s.Crash(testbed.LoseAnything) // here, if it did not come to it before
				}
				countdown.Store(0)
				producer.Wait()
				records := s.Read("events", 0, 0)
				known.Check(t, 0, records)
				testbed.ExpectOnceInOrder(t, records, producer.Sent)
				stopFollowing()
				s.Stop()
				s.VerifyLogs()
			})
		})
	}
}

// A retry after a lost response or a crash is stored once and gets the original offset.
//
// A pitfall for brokers: a restart or reassignment loses producer state. Correct behaviour: It is rebuilt up to the log
// end before the first append, even after a crash. It expires by the broker's clock.
func TestDurabilityRetryAfterCrashIsStoredOnce(t *testing.T) {
	for what := range machine.Loss(testbed.NumberOfLossKinds) {
		t.Run(what.String(), func(t *testing.T) {
			testbed.InScenario(t, 3, nil, func(s *testbed.Scenario) {
				s.CreateTopic("events", 1, nil)
				s.Produce(s.Client(), testbed.Numbered("events", 0, 0, 7, 100)...)
				init := testbed.Try(kmsg.NewPtrInitProducerIDRequest().RequestWith(s.Ctx(), s.Client())).OrFail(t)
				testbed.Must(t, kerr.ErrorForCode(init.ErrorCode))
				batch := func(sequence int32) []byte {
					builder := record.NewBuilder(record.BuilderOptions{
						LeaderEpoch: -1, ProducerID: init.ProducerID, ProducerEpoch: init.ProducerEpoch, BaseSequence: sequence,
					})
					for i := range int32(10) {
						builder.Append(time.Now().UnixMilli(), nil, fmt.Appendf(nil, "sequence %d", sequence+i))
					}
					return builder.Build()
				}
				for sequence := int32(0); sequence < 70; sequence += 10 {
					if base, err := produceBatch(s, "events", batch(sequence)); err != nil || base != int64(7+sequence) {
						t.Fatal(base, err)
					}
				}
				s.Crash(what)
				for _, sequence := range []int32{60, 20} { // the newest, and the oldest that is remembered
					if base, err := produceBatch(s, "events", batch(sequence)); err != nil || base != int64(7+sequence) {
						t.Errorf("the retry of sequence %d was answered with offset %d and %v", sequence, base, err)
					}
				}
				if _, err := produceBatch(s, "events", batch(80)); !errors.Is(err, kerr.OutOfOrderSequenceNumber) {
					t.Errorf("a gap in the sequence was answered with %v", err)
				}
				if base, err := produceBatch(s, "events", batch(70)); err != nil || base != 77 {
					t.Error("the next batch was answered with", base, err)
				}
				records := s.Read("events", 0, 0)
				for i, record := range records[7:] {
					if want := fmt.Sprint("sequence ", i); string(record.Value) != want {
						t.Fatalf("offset %d is %q, want %q", record.Offset, record.Value, want)
					}
				}
				if len(records) != 87 {
					t.Errorf("%d records, want 87", len(records))
				}
			})
		})
	}
}

// produceBatch sends one record batch as it is to partition 0 of a topic, with acks=all.
func produceBatch(s *testbed.Scenario, topic string, batch []byte) (baseOffset int64, err error) {
	s.Helper()
	client := s.Client()
	defer client.Close()
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 10_000
	metadata := testbed.Try(s.Admin().ListTopics(s.Ctx(), topic)).OrFail(s.T)
	reqTopic := kmsg.NewProduceRequestTopic()
	reqTopic.Topic, reqTopic.TopicID = topic, metadata[topic].ID
	reqPartition := kmsg.NewProduceRequestTopicPartition()
	reqPartition.Records = batch
	reqTopic.Partitions = append(reqTopic.Partitions, reqPartition)
	req.Topics = append(req.Topics, reqTopic)
	res := testbed.Try(req.RequestWith(s.Ctx(), client)).OrFail(s.T)
	answer := res.Topics[0].Partitions[0]
	return answer.BaseOffset, kerr.ErrorForCode(answer.ErrorCode)
}

func TestDurabilityRejectsSecondNodeOnSameData(t *testing.T) {
	testbed.InScenario(t, 4, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		second := s.Twin("other")
		if _, err := second.TryStart(); !errors.Is(err, vfs.ErrLocked) || !strings.Contains(err.Error(), "data") {
			t.Errorf("the second node was answered with %v", err)
		}
		sent := testbed.Numbered("events", 0, 0, 10, 10)
		s.Produce(s.Client(), sent...)
		s.Crash(machine.LoseNothing) // a lock goes with its holder
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
	})
}

func TestDurabilityRebuildsMissingAndCorruptIndexes(t *testing.T) {
	damages := map[string]func(files *vfs.Mem, name string) error{
		"removed": func(files *vfs.Mem, name string) error { return files.Remove(name) },
		"cut": func(files *vfs.Mem, name string) error {
			return rewrite(files, name, func(b []byte) []byte { return b[:len(b)/2] })
		},
		"zeroed": func(files *vfs.Mem, name string) error {
			return rewrite(files, name, func(b []byte) []byte { return make([]byte, len(b)) })
		},
		"extended with zeros": func(files *vfs.Mem, name string) error {
			return rewrite(files, name, func(b []byte) []byte { return append(b, make([]byte, 4096)...) })
		},
		"noise": func(files *vfs.Mem, name string) error {
			random := rand.New(rand.NewPCG(5, 5))
			return rewrite(files, name, func(b []byte) []byte {
				for i := range b {
					b[i] = byte(random.Uint32())
				}
				return b
			})
		},
	}
	for how, damage := range damages {
		t.Run(how, func(t *testing.T) {
			testbed.InScenario(t, 5, nil, func(s *testbed.Scenario) {
				s.CreateTopic("events", 1, map[string]string{
					"internal.segment.bytes": "20000", "index.interval.bytes": "100", "retention.ms": "-1",
				})
				sent := testbed.Numbered("events", 0, 0, 500, 100)
				for i := range sent {
					sent[i].Timestamp = time.UnixMilli(1_000_000 + int64(i))
				}
				for some := range slices.Chunk(sent, 5) {
					s.Produce(s.Client(), some...)
				}
				s.Stop()
				folder := path.Join(machine.DataDir, "log", "events-0")
				damaged := 0
				for _, name := range testbed.Try(s.Disks.Files.List(folder)).OrFail(t) {
					if ext := path.Ext(name); ext == ".index" || ext == ".timeindex" {
						testbed.Must(t, damage(s.Disks.Files, path.Join(folder, name)))
						damaged++
					}
				}
				if damaged < 6 {
					t.Fatalf("only %d indexes", damaged)
				}
				s.Start()
				testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
				for _, offset := range []int64{0, 1, 250, 499} {
					testbed.ExpectSame(t, s.Read("events", 0, offset)[:1], sent[offset:offset+1])
					found := testbed.Try(s.Admin().ListOffsetsAfterMilli(s.Ctx(), 1_000_000+offset, "events")).OrFail(t)
					if got, _ := found.Lookup("events", 0); got.Offset != offset {
						t.Errorf("time %d is at offset %d, want %d", 1_000_000+offset, got.Offset, offset)
					}
				}
				s.Stop()
				s.VerifyLogs()
			})
		})
	}
}

func rewrite(files *vfs.Mem, name string, change func([]byte) []byte) error {
	data, err := vfs.ReadFile(files, name)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(files, name, change(data))
}

// TestDurabilityReportsCorruptionBelowFlushedOffset flips a byte of what was flushed long ago: the log says so and is not shortened,
// and the others serve.
func TestDurabilityReportsCorruptionBelowFlushedOffset(t *testing.T) {
	testbed.InScenario(t, 6, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 2, nil)
		sent := testbed.Numbered("events", 1, 0, 100, 100)
		for i := range 100 {
			s.Produce(s.Client(), testbed.Numbered("events", 0, i, 1, 100)...)
		}
		s.Produce(s.Client(), sent...)
		s.Sleep(2 * time.Minute) // until the journal has no copy
		s.PowerOff(machine.LoseNothing)
		s.DiscardNode()
		name := path.Join(machine.DataDir, "log", "events-0", "00000000000000000000.log")
		before := testbed.Try(vfs.ReadFile(s.Disks.Files, name)).OrFail(t)
		testbed.Must(t, rewrite(s.Disks.Files, name, func(b []byte) []byte {
			b[len(b)/2] ^= 0x10
			return b
		}))
		s.Start()
		testbed.ExpectSame(t, s.Read("events", 1, 0), sent)
		err := s.Client(kgo.RecordRetries(1)).ProduceSync(s.Ctx(), testbed.Numbered("events", 0, 0, 1, 1)...).FirstErr()
		if !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("producing to the damaged log was answered with %v", err)
		}
		s.Stop()
		after := testbed.Try(vfs.ReadFile(s.Disks.Files, name)).OrFail(t)
		if len(after) != len(before) {
			t.Errorf("the damaged log has %d bytes, of %d", len(after), len(before))
		}
	})
}

func TestDurabilityFullDiskRejectsOnlyWrites(t *testing.T) {
	testbed.InScenario(t, 7, []string{"firn.log.dirs.reserve.bytes=1000000"}, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		sent := testbed.Numbered("events", 0, 0, 100, 1000)
		s.Produce(s.Client(), sent...)
		s.Disks.Files.SetFreeBytes(1_500_000)
		producer := s.Client(kgo.RecordRetries(2), kgo.ProducerBatchCompression(kgo.NoCompression()))
		var rejected error
		for round := 0; rejected == nil && round < 1000; round++ {
			batch := testbed.Numbered("events", 0, 100+10*round, 10, 1000)
			if rejected = producer.ProduceSync(s.Ctx(), batch...).FirstErr(); rejected == nil {
				sent = append(sent, batch...)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if !errors.Is(rejected, kerr.KafkaStorageError) {
			t.Fatalf("a full disk was answered with %v", rejected)
		}
		testbed.ExpectSame(t, s.Read("events", 0, 0), sent)
		s.CreateTopic("more", 1, nil)
		s.Disks.Files.SetFreeBytes(1 << 30)
		s.Sleep(5 * time.Second)
		more := testbed.Numbered("events", 0, 50_000, 10, 1000)
		s.Produce(s.Client(), more...)
		testbed.ExpectSame(t, s.Read("events", 0, 0), append(sent, more...))
		select {
		case <-s.Node.Failed():
			t.Error("the node has failed")
		default:
		}
	})
}
