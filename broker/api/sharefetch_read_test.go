package api

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// shareBucket has batches of ten records, and returns three at a time.
type shareBucket struct {
	bases []int64
	reads []int64
	delay time.Duration
	err   error
	held  atomic.Int32
}

// moveToBucket makes offsets 0 to 59 of the first partition remote.
func (q *queue) moveToBucket() *shareBucket {
	q.fill(60)
	log := must(must(q.replicas.Partition(kafka.TopicPartition{Topic: "a"})).Log())
	check(q.t, log.Roll())
	q.commitRemote(kafka.TopicIDPartition{ID: q.id}, 0, 60)
	must(log.MoveLocalStart(60, "test"))
	b := &shareBucket{bases: []int64{0, 10, 20, 30, 40, 50}}
	q.remote.read = func(req storage.RemoteReadRequest) (result storage.RemoteReadResult, err error) {
		time.Sleep(b.delay)
		if b.err != nil {
			return result, b.err
		}
		b.reads = append(b.reads, req.Offset)
		first, _ := slices.BinarySearch(b.bases, req.Offset-9)
		for _, base := range b.bases[first:min(first+3, len(b.bases))] {
			data := record.Batch(batch(strings.Split("0123456789", "")...))
			data.SetBaseOffset(base)
			result.Data = append(result.Data, data...)
		}
		b.held.Add(1)
		result.Release = func() { b.held.Add(-1) }
		return result, nil
	}
	return b
}

func TestShareMembersAreOneReaderOfTheBucket(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		bucket := q.moveToBucket()
		a, b := q.member("a"), q.member("b")
		a.MaxRecords, b.MaxRecords, b.ShareAcquireMode = 10, 15, 1
		a.fetch("0-9x1")
		b.fetch("10-24x1")
		a.fetch("25-29x1")
		b.fetch("30-44x1")
		a.fetch("3-3x2", acked(3, 3, window.Release))
		b.fetch("45-59x1")
		time.Sleep(time.Second)
		synctest.Wait()
		if !slices.Equal(bucket.reads, []int64{0, 30, 3}) || bucket.held.Load() != 0 {
			t.Errorf("read from %v, and %d reads are still held", bucket.reads, bucket.held.Load())
		}
	}, "remote.storage.enable", "true")
}

// Share groups and unreachable bucket: failed reads cost no delivery, and other partitions do not wait.
func TestShareSlowOrFailingBucketCostsNoDelivery(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		bucket, a := q.moveToBucket(), q.member("a")
		bucket.err = kafka.KafkaStorageError
		for range 6 {
			a.fetch("KAFKA_STORAGE_ERROR")
		}
		bucket.err, bucket.delay = nil, 1500*time.Millisecond
		q.reset(1, 0)
		q.produce("a", 1, "hot")
		a.partitions, a.MaxWaitMillis = []int32{0, 1}, 100
		took := []time.Duration{a.fetch("p1 0-0x1"), a.fetch(""), a.fetch("0-29x1")}
		if fmt.Sprint(took) != "[0s 1s 500ms]" {
			t.Errorf("the fetches took %v", took)
		}
	}, "remote.storage.enable", "true")
}

// Share groups and compaction, retention: removed records count as finished.
func TestShareCompactedRecordsAreDone(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		bucket, a := q.moveToBucket(), q.member("a")
		a.fetch("0-29x1")
		a.ack(0, acked(0, 29, window.Release))
		time.Sleep(2 * time.Second)
		bucket.bases = []int64{10, 40}
		a.fetch("10-19x2 40-49x1")
		a.fetch("", acked(10, 19, 1), acked(40, 49, 1))
		time.Sleep(time.Second)
		q.wantStart(60)
	}, "remote.storage.enable", "true")
}

func TestShareFetchWaitsForAColdDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, disk := newColdNode(t)
		q := newQueue(n, n.topic("a").ID)
		q.reset(1, 0)
		disk.chill("/a-1/")
		a := q.member("a")
		a.partitions = []int32{1, 0}
		a.fetch("0-0x1")
		waiting := a.start()
		disk.spin()
		a.await(waiting, "p1 0-0x1")
	})
}

// Share groups and transactions: markers are never delivered, nor aborted records with read_committed.
func TestShareIsolationLevels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := newTransactionalNode(t)
		q := newQueue(n, n.createTopic("a", 1, "segment.ms", "9000000000000")) // a read ends with its segment
		q.rules.ReadCommitted = true
		end := func(commit bool) { n.end("a", kmsg.WriteTxnMarkersRequestMarker{ProducerID: 5, Committed: commit}, 0) }
		for i := range int32(3) {
			n.sendInTransaction(11, "a", inTransaction(5, 0, i, "v"))
			if i < 2 {
				end(i == 1)
			}
		}
		q.fill(1)
		a := q.member("a")
		a.fetch("2-2x1")
		end(false)
		a.fetch("5-5x1", acked(2, 2, 1))
		a.fetch("", acked(5, 5, 1))
		q.wantStart(7)

		q.startShares(q.shareCluster)
		q.rules.ReadCommitted = false
		q.reset(0, 0)
		q.member("a").fetch("0-0x1 2-2x1 4-5x1")
	})
}

// deadLetters returns the value and the header values of each record in the dead-letter topic.
func (q *queue) deadLetters() (letters []string) {
	time.Sleep(2 * time.Second)
	var records record.Iterator
	for _, b := range q.fetchAll("dlq.a", 0, 0).batches(q.t) {
		for check(q.t, records.Reset(b)); records.Next(); {
			letter := string(records.Record().Value)
			for _, value := range records.Record().Headers() {
				letter += "|" + string(value)
			}
			letters = append(letters, letter)
		}
	}
	return letters
}

// Dead letters and leader crash: the next leader writes them, perhaps a second time.
func TestShareDeadLettersSurviveARestart(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.rules.DeadLetterTopic, q.rules.CountLimit, q.createTopics, q.lettersDown = "dlq.a", 2, true, true
		q.fill(2)
		a := q.member("a")
		a.fetch("0-1x1")
		a.fetch("1-1x2", acked(0, 1, window.Reject, window.Release))
		time.Sleep(time.Minute)
		if _, unwritten, _ := q.handlers.options.Shares.Problems(); len(unwritten) != 1 {
			t.Errorf("problems: %v", unwritten)
		}
		q.wantStart(0)
		q.startShares(q.shareCluster)
		q.lettersDown = false
		q.member("a").fetch("")
		want := []string{"|a|0|0|g|1|Offset rejected by client.", "|a|0|1|g|2|Offset delivery count exceeded the threshold."}
		if got := q.deadLetters(); !slices.Equal(got, want) {
			t.Errorf("letters: %q", got)
		}
		q.wantStart(2)
	})
}

func TestShareDeadLettersCopyRecordsWithinTheSizeLimit(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.rules.DeadLetterTopic, q.rules.CopyRecord = "dlq.a", true
		q.createTopic("dlq.a", 1, settings.DeadLetters, "true", "max.message.bytes", "1000")
		q.moveToBucket()
		q.produce("a", 0, strings.Repeat("x", 1000), "y")
		a := q.member("a")
		a.fetch("0-29x1")
		a.fetch("30-59x1")
		a.fetch("60-61x1")
		a.ack(0, acked(7, 12, window.Reject), acked(55, 55, window.Reject), acked(60, 61, window.Reject))
		got := ""
		for _, letter := range q.deadLetters() {
			got += letter[:1]
		}
		if got != "7890125|y" {
			t.Errorf("the letters start with %q", got)
		}
	}, "remote.storage.enable", "true")
}

func TestShareRecordsWithoutAUsableDeadLetterTopicAreDone(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.createTopic("dlq.a", 1)
		q.createTopic("unprefixed", 1, settings.DeadLetters, "true")
		q.fill(3)
		a := q.member("a")
		a.fetch("0-2x1")
		for i, topic := range []string{"dlq.missing", "dlq.a", "unprefixed"} {
			q.with(func() { q.rules.DeadLetterTopic = topic })
			a.ack(0, acked(int64(i), int64(i), window.Reject))
			time.Sleep(time.Second)
		}
		q.wantStart(3)
		q.wantMetric("firn_share_dead_letters_total", "dropped", 3)
		if _, _, dropped := q.handlers.options.Shares.Problems(); len(dropped) != 1 {
			t.Errorf("problems: %v", dropped)
		}
	})
}

// Dead letters and compaction: a letter without a key gets a unique one, and an empty value instead of null. Those with
// copied keys are compacted.
func TestShareDeadLettersGetKeysInACompactedTopic(t *testing.T) {
	withQueue(t, func(t *testing.T, q *queue) {
		q.rules.DeadLetterTopic, q.rules.CopyRecord = "dlq.a", true
		q.createTopic("dlq.a", 1, settings.DeadLetters, "true", "cleanup.policy", "compact", "max.message.bytes", "1000")
		q.produce("a", 0, strings.Repeat("x", 1000), "y")
		a := q.member("a")
		a.fetch("0-1x1")
		a.ack(0, acked(0, 1, window.Reject))
		time.Sleep(2 * time.Second)
		q.wantStart(2)
		var got []string
		var records record.Iterator
		for _, b := range q.fetchAll("dlq.a", 0, 0).batches(t) {
			for check(t, records.Reset(b)); records.Next(); {
				if letter := records.Record(); letter.Value != nil { // compaction would remove a tombstone
					got = append(got, string(letter.Key)+"="+string(letter.Value))
				}
			}
		}
		if want := []string{"a:0:0:g=", "k=y"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
