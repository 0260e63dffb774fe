package api

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// batchAt is a batch of one record with a time.
func batchAt(at int64) []byte {
	b := record.NewBuilder(record.PlainProducer())
	b.Append(at, nil, []byte("x"))
	return b.Build()
}

// TestAClientSeesItsOwnWritesInEveryLookUp whatever asks, at once after an answer that did not wait for the disk.
func TestAClientSeesItsOwnWritesInEveryLookUp(t *testing.T) {
	n := newTestNode(t, nil)
	n.createTopic("a", 1)
	var end, size int64
	write := func() {
		t.Helper()
		records := batchAt(100 + end*10)
		size += int64(len(records))
		if answer := n.produceCode(produceRequest("a", kafka.TopicID{}, 0, 1, records), 9); answer.BaseOffset != end {
			t.Fatalf("produce: %+v, want offset %d", answer, end)
		}
		end++
	}
	for version := int16(1); version <= 11; version++ {
		for isolation := range int8(2) {
			write()
			if got := n.listOffset("a", 100+end*10-15, version, isolation); got.Offset != end-1 {
				t.Errorf("v%d, isolation %d, by time: offset %d, want %d", version, isolation, got.Offset, end-1)
			}
			write()
			if got := n.listOffset("a", replica.TimestampLatest, version, isolation); got.Offset != end {
				t.Errorf("v%d, isolation %d, latest: offset %d, want %d", version, isolation, got.Offset, end)
			}
			if version < 7 {
				continue
			}
			write()
			if got := n.listOffset("a", replica.TimestampMax, version, isolation); got.Offset != end-1 {
				t.Errorf("v%d, isolation %d, largest timestamp: offset %d, want %d", version, isolation, got.Offset, end-1)
			}
		}
	}
	write()
	if got := n.askEpoch("a", 0, -1); got.EndOffset != end {
		t.Errorf("the leader epoch ends at %d, want %d", got.EndOffset, end)
	}
	write()
	dirs := ask[*kmsg.DescribeLogDirsResponse](n, kmsg.NewPtrDescribeLogDirsRequest(), 4)
	if got := dirs.Dirs[0].Topics[0].Partitions[0].Size; got != size {
		t.Errorf("the log has %d bytes, want %d", got, size)
	}
	write()
	n.deleteRecords("a", end, end, kafka.None)
	write()
	n.deleteRecords("a", -1, end, kafka.None)
}

// TestAFetchThatIsContentWithNothingSeesItsOwnWrites like one that may not wait.
func TestAFetchThatIsContentWithNothingSeesItsOwnWrites(t *testing.T) {
	n := newTestNode(t, nil)
	n.createTopic("a", 1)
	for offset := range int64(20) {
		n.produceCode(produceRequest("a", kafka.TopicID{}, 0, 1, batchAt(offset)), 9)
		req := fetchRequest("a", kafka.TopicID{}, offset)
		req.MinBytes, req.MaxWaitMillis = 0, 60_000
		if got := ask[*kmsg.FetchResponse](n, req, 12).Topics[0].Partitions[0]; len(got.RecordBatches) == 0 {
			t.Fatalf("a fetch at offset %d finds nothing", offset)
		}
	}
}

// TestLookUpsSayThatTheDiskHangs where the answer would lack what was written: a client asks again.
func TestLookUpsSayThatTheDiskHangs(t *testing.T) { synctest.Test(t, lookUpWhileTheDiskHangs) }

func lookUpWhileTheDiskHangs(t *testing.T) {
	hang, release := make(chan struct{}), make(chan struct{})
	files := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncData {
			select {
			case <-hang:
				<-release
			default:
			}
		}
		return nil
	})
	n := newTestNodeOn(t, files, nil, storage.FlushGroup)
	n.createTopic("a", 1)
	n.produce("a", 0, "x")
	close(hang)
	defer close(release)
	n.produceCode(produceRequest("a", kafka.TopicID{}, 0, 1, batchAt(5000)), 9)
	for _, timestamp := range []int64{replica.TimestampLatest, replica.TimestampMax, 4000} {
		if got := n.listOffset("a", timestamp, 11, 0); kafka.Errno(got.ErrorCode) != kafka.RequestTimedOut {
			t.Errorf("time %d: %+v, want REQUEST_TIMED_OUT", timestamp, got)
		}
	}
	if got := n.listOffset("a", replica.TimestampEarliest, 11, 0); got.ErrorCode != 0 || got.Offset != 0 {
		t.Errorf("earliest waits for nothing, and is answered %+v", got)
	}
	n.deleteRecords("a", -1, -1, kafka.RequestTimedOut)
}
