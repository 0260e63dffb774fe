package storage

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// resting is a log with a sealed segment of six batches in two leader epochs, and one batch after it.
type resting struct {
	*disk
	*Log
	t       *testing.T
	manager *Manager
	batches [][]byte // with two records each
}

func newResting(t *testing.T) *resting {
	r := &resting{disk: newDisk(), t: t}
	r.restart()
	t.Cleanup(func() { r.manager.Close() })
	for i := range 7 {
		if i == 6 {
			r.must(r.Roll())
		}
		appendBatch(t, r.Log, batchOf(2, int64(1000+10*i)), kafka.LeaderEpoch(2+4*min(1, i/3)), 1)
		r.batches = append(r.batches, readAll(t, r.Log, int64(2*i)))
	}
	r.must(r.Flush())
	r.SetHighWatermark(r.EndOffset())
	return r
}

func (r *resting) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *resting) restart() {
	if r.manager != nil {
		r.must(r.manager.Close())
	}
	r.manager, r.Log = r.disk.open(r.t, Config{IndexIntervalBytes: 200})
}

// flip changes a bit of a file in place. It returns false beyond the end of the file.
func (r *resting) flip(name string, bit int) bool {
	file, err := r.fs.OpenReadWrite(name)
	r.must(err)
	defer file.Close()
	var one [1]byte
	if n, _ := file.ReadAt(one[:], int64(bit/8)); n == 0 {
		return false
	}
	one[0] ^= 1 << (bit % 8)
	_, err = file.WriteAt(one[:], int64(bit/8))
	r.must(err)
	return true
}

func (r *resting) first(suffix string) string { return r.segments[0].path(suffix) }

func (r *resting) read(req ReadRequest) ([]byte, error) {
	req.AtLeastOne, req.UpTo = true, r.EndOffset()
	read, err := r.Read(req)
	if err != nil {
		return nil, err
	}
	defer read.Region.Release()
	return regionBytes(r.t, read.Region), nil
}

// inFirstValue is a bit that only the checksum of the first batch covers.
const inFirstValue = 8 * (record.HeaderSize + 10)

func TestCheckSkipsRecentBytesUnlessAskedNotTo(t *testing.T) {
	for _, c := range []struct {
		name             string
		rested, unread   time.Duration
		recheck, noticed bool
	}{
		{name: "they were just written", unread: 9 * time.Minute},
		{name: "they were just checked", rested: time.Hour, unread: 9 * time.Minute},
		{name: "an unchecked read renews nothing", rested: 5 * time.Minute, unread: 5 * time.Minute, noticed: true},
		{name: "the check is old", rested: time.Hour, unread: 10 * time.Minute, noticed: true},
		{name: "a follower catches up", recheck: true, noticed: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newResting(t)
			time.Sleep(c.rested)
			readAll(t, r.Log, 0)
			r.flip(r.first(logSuffix), inFirstValue)
			time.Sleep(c.unread)
			if _, err := r.read(ReadRequest{Recheck: c.recheck}); (err != nil) != c.noticed {
				t.Errorf("%s: %v", c.name, err)
			}
			if got := readAll(t, r.Log, 6); !bytes.Equal(got, slices.Concat(r.batches[3:]...)) {
				t.Errorf("%s: the intact batches are not served", c.name)
			}
		})
	}
}

func TestCheckServesTheBatchesAroundACorruptOne(t *testing.T) {
	r := newResting(t)
	r.flip(r.first(logSuffix), 8*2*len(r.batches[0])+inFirstValue)
	r.restart()
	for i, want := range r.batches {
		got, err := r.read(ReadRequest{Offset: int64(2 * i), MaxBytes: 1 << 20})
		if (err != nil) != (i == 2) || err == nil && !bytes.HasPrefix(got, want) {
			t.Errorf("batch %d is read as % x: %v", i, got, err)
		}
	}
}

func TestCheckRebuildsAnIndexWithAFlippedBit(t *testing.T) {
	for _, sealed := range []bool{true, false} {
		r := newResting(t)
		producer := func(o *record.BuilderOptions) { o.ProducerID, o.ProducerEpoch, o.BaseSequence = 7, 0, 0 }
		appendTransactional(t, r.Log, inTransaction(batchOf(2, 2000, producer)), 6)
		appendTransactional(t, r.Log, record.NewEndMarker(7, 0, 2010, record.EndMarker{}), 6)
		if sealed {
			r.must(r.Roll())
		}
		for _, suffix := range []string{offsetIndexSuffix, timeIndexSuffix, txnIndexSuffix} {
			r.restart()
			name := r.segments[1].path(suffix)
			want, err := vfs.ReadFile(r.fs, name)
			if err != nil || len(want) == 0 {
				t.Fatalf("%s is empty: %v", name, err)
			}
			for bit := 0; r.flip(name, bit); bit += 8 {
				r.restart()
				aborted, err := r.AbortedTransactions(12, 17)
				r.restart()
				got, _ := vfs.ReadFile(r.fs, name)
				if err != nil || !slices.Equal(aborted, []AbortedTransaction{{7, 14, 16, 17}}) || !bytes.Equal(got, want) {
					t.Fatalf("bit %d of %s: %v, %v, % x", bit, name, aborted, err, got)
				}
			}
		}
	}
}

func TestCheckRebuildsAWrongIndexOfAnEarlierRelease(t *testing.T) {
	r := newResting(t)
	r.restart()
	r.must(r.store.Delete(r.keys.at(checkKind, 0)))
	r.flip(r.first(offsetIndexSuffix), 3*8)
	r.restart()
	if got := readAll(t, r.Log, 0); !bytes.Equal(got, slices.Concat(r.batches...)) || r.segments[0].checked.Load() == nil {
		t.Errorf("the log is read as % x, or its index is not rebuilt", got)
	}
}

func TestCheckStateKeepsItsFormat(t *testing.T) {
	state := checkState{Size: 2, EndOffset: 3, CheckedAt: foundCorrupt, IndexCRC: 4}
	state.Headers = headerSums{total: 5, gaps: true, marks: []headerMark{{6, 7}}}
	data := state.append(nil)
	const want = "01" + "0000000000000002" + "0000000000000003" + "ffffffffffffffff" + "00000004" + "0000000501" +
		"0000000600000007"
	if fmt.Sprintf("%x", data) != want || !reflect.DeepEqual(*parseCheckState(data), state) {
		t.Errorf("%x is parsed as %+v", data, parseCheckState(data))
	}
}
