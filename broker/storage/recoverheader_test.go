package storage

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/testing/defect"
	"github.com/firnlog/firn/internal/vfs"
)

// headerFlip is a bit that flips in an active segment of four batches, before the broker is killed.
type headerFlip struct {
	flushed int // the number of batches below the saved flushed offset
	batch   int
	bit     int // counted from the start of the batch
	epoch   kafka.LeaderEpoch
	size    int  // if set, each batch has one record and this size
	rolled  bool // whether a sealed segment comes first
}

// paddedBatch returns the smallest batch of one record that has at least the given size.
func paddedBatch(size int) (batch record.Batch) {
	for n := 0; len(batch) < size; n++ {
		b := record.NewBuilder(record.PlainProducer())
		b.Append(1000, nil, make([]byte, n))
		batch = b.Build()
	}
	return batch
}

// expectFound checks that damage to flushed data takes the log offline, and that other damage truncates it there.
func (f headerFlip) expectFound(t *testing.T) {
	t.Helper()
	mem, store := vfs.NewMem(), newMemoryStore()
	m, l := (&disk{fs: mem, store: store}).open(t, Config{})
	if f.rolled {
		appendBatch(t, l, batchOf(3, 1000), f.epoch, 1000)
		if err := l.Roll(); err != nil {
			t.Fatal(err)
		}
	}
	var intact []byte
	for i := range 4 {
		batch := batchOf(3, 1000)
		if f.size > 0 {
			batch = paddedBatch(f.size)
		}
		appendBatch(t, l, batch, f.epoch, 1000)
		intact = append(intact, batch...)
		if i+1 == f.flushed {
			if err := errors.Join(l.Flush(), m.checkpoint()); err != nil {
				t.Fatal(err)
			}
		}
	}
	left, position := mem.KillClone(), f.batch*len(intact)/4
	file, err := left.OpenReadWrite(l.active().path(logSuffix))
	if err != nil {
		t.Fatal(err)
	}
	at := position + f.bit/8
	_, err = file.WriteAt([]byte{intact[at] ^ 1<<(f.bit%8)}, int64(at))
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	again := &disk{fs: left, store: &memoryStore{durable: store.durable, values: store.values}}
	restarted, result := again.start(t, Config{})
	if f.batch < f.flushed {
		var corrupt *CorruptError
		if len(result.Offline) != 1 || !errors.As(result.Offline[0].Err, &corrupt) || corrupt.Position != int64(position) {
			t.Errorf("%+v: the offline logs are %v", f, result.Offline)
		}
	} else if l, err := restarted.Log(testTopic); err != nil || !bytes.Equal(readAll(t, l, 0), intact[:position]) {
		t.Errorf("%+v: the log does not end before that batch: %v", f, err)
	}
	if err := restarted.Close(); err != nil {
		t.Error(err)
	}
}

func TestRecoveryFindsAFlippedBaseOffsetOrLeaderEpoch(t *testing.T) {
	const lengthStart, epochStart, epochEnd = 8 * 8, 12 * 8, 16 * 8
	for _, f := range []headerFlip{
		{flushed: 4, batch: 0}, {flushed: 4, batch: 2}, {flushed: 4, batch: 3},
		{flushed: 2, batch: 1}, {flushed: 2, batch: 2}, {flushed: 0, batch: 1},
		// The second header crosses a disk sector.
		{flushed: 0, batch: 0, size: 509}, {flushed: 3, batch: 0, size: 509}, {flushed: 3, batch: 0, size: 506},
		// Some flips lower the epoch.
		{flushed: 4, batch: 0, epoch: 5, rolled: true}, {flushed: 1, batch: 1, epoch: 5},
	} {
		for f.bit = range epochEnd {
			if f.bit < lengthStart || f.bit >= epochStart {
				f.expectFound(t)
			}
		}
	}
}

func TestRecoveryFindsAFlippedBaseOffsetInTheLastUnflushedBatch(t *testing.T) {
	if defect.Expect(t, "neither a later batch nor the saved state can tell that flip from a compaction gap",
		`the log does not end before that batch: <nil>`) {
		return
	}
	headerFlip{flushed: 2, batch: 3, bit: 6 * 8}.expectFound(t)
}

// The torn base offset 0x101 reads as 1, as if the batch before it had not skipped 256 offsets.
func TestRecoveryKeepsABatchAfterAGapIfTheNextHeaderIsTorn(t *testing.T) {
	expectKeptBeforeTornHeader(t, 0x100)
}

func TestRecoveryKeepsABatchBetweenTwoGapsIfTheNextHeaderIsTorn(t *testing.T) {
	if defect.Expect(t, "a flipped bit in the first batch of a log without gaps leaves the same bytes",
		`the log ends at 0$`) {
		return
	}
	expectKeptBeforeTornHeader(t, 0x10)
}

func expectKeptBeforeTornHeader(t *testing.T, offset int64) {
	t.Helper()
	const lost = 7 // bytes of the next header in the first sector
	kept := sent(paddedBatch(512-lost), offset, 0)
	torn := sent(batchOf(1, 1000), 0x101, 0)
	clear(torn[:lost])
	mem, store := vfs.NewMem(), newMemoryStore()
	_, l := (&disk{fs: mem, store: store}).open(t, Config{})
	again := &disk{fs: mem.KillClone(), store: &memoryStore{durable: store.durable, values: store.values}}
	if err := vfs.WriteFileAtomic(again.fs, l.active().path(logSuffix), slices.Concat(kept, torn)); err != nil {
		t.Fatal(err)
	}
	m, l := again.open(t, Config{})
	defer closeManager(t, m)
	if l.EndOffset() != offset+1 {
		t.Errorf("the log ends at %d", l.EndOffset())
	}
}

// If the first recovery kept the epoch, the second would take the intact batches for corrupt.
func TestRecoveryDropsASavedEpochThatStartsAmongTheBatchesOfAnother(t *testing.T) {
	t.Run("in a sealed segment", func(t *testing.T) { expectUnusedEpochDropped(t, (*Log).Roll) })
	t.Run("in the active segment", func(t *testing.T) { expectUnusedEpochDropped(t, func(*Log) error { return nil }) })
}

func expectUnusedEpochDropped(t *testing.T, roll func(*Log) error) {
	t.Helper()
	mem, store := vfs.NewMem(), newMemoryStore()
	_, l := (&disk{fs: mem, store: store}).open(t, Config{})
	appendBatch(t, l, batchOf(3, 1000), 3, 1000)
	l.Lead(5)
	announced := l.announceGap(AppendOptions{LeaderEpoch: 5, AppendedAt: 1000})
	l.Follow(6)

	flushing := l.flushing
	flushing <- struct{}{} // the kill comes before the next flush
	defer func() { <-flushing }()
	_, first := l.appendFetched(6, sent(batchOf(3, 1000), 3, 3))
	rolled := roll(l)
	_, second := l.appendFetched(6, sent(batchOf(3, 1000), 6, 3))
	if err := errors.Join(announced, first, rolled, second); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		mem, store = mem.KillClone(), &memoryStore{durable: maps.Clone(store.durable), values: maps.Clone(store.values)}
		m, l := (&disk{fs: mem, store: store}).open(t, Config{})
		if l.EndOffset() != 9 || l.LatestEpoch() != 3 {
			t.Errorf("the log ends at %d with the epochs %v", l.EndOffset(), l.Epochs())
		}
		if err := errors.Join(l.Flush(), m.checkpoint()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRecoveryKeepsAFlushedEpochWhoseFirstBatchIsCorrupt(t *testing.T) {
	mem, store := vfs.NewMem(), newMemoryStore()
	m, l := (&disk{fs: mem, store: store}).open(t, Config{})
	appendBatch(t, l, batchOf(3, 1000), 2, 1000)
	appendBatch(t, l, batchOf(3, 1000), 3, 1000)
	l.epochsStale = epochsAllStale // as after DeleteRecords
	if err := errors.Join(l.Flush(), m.checkpoint()); err != nil {
		t.Fatal(err)
	}
	again := &disk{fs: mem.KillClone(), store: &memoryStore{durable: store.durable, values: store.values}}
	flipped := slices.Concat(sent(batchOf(3, 1000), 0, 2), sent(batchOf(3, 1000), 3, 2))
	if err := vfs.WriteFileAtomic(again.fs, l.active().path(logSuffix), flipped); err != nil {
		t.Fatal(err)
	}
	m, l = again.open(t, Config{})
	defer closeManager(t, m)
	if l.Epochs().At(3) != 3 {
		t.Errorf("the epochs are %v", l.Epochs())
	}
}

// The recovery of 0.5 kept an announced epoch without records, and saved it as the flushed epoch.
func TestRecoveryOpensALogWithAnUnusedEpochThatAnEarlierReleaseKept(t *testing.T) {
	if l := recoverWithUnusedEpoch(t); l.EndOffset() != 12 || l.LatestEpoch() != 3 {
		t.Errorf("the log ends at %d with the epochs %v", l.EndOffset(), l.Epochs())
	}
}

func TestRecoveryKeepsTheStartOfTheEpochBeforeAnUnusedOne(t *testing.T) {
	if l := recoverWithUnusedEpoch(t); l.Epochs().At(3) != 3 {
		t.Errorf("the epochs are %v", l.Epochs())
	}
}

func recoverWithUnusedEpoch(t *testing.T) *Log {
	t.Helper()
	mem, store := vfs.NewMem(), newMemoryStore()
	m, l := (&disk{fs: mem, store: store}).open(t, Config{})
	appendBatch(t, l, batchOf(3, 1000), 1, 1000)
	appendBatch(t, l, batchOf(3, 1000), 3, 1000)
	appendBatch(t, l, batchOf(3, 1000), 3, 1000)
	if err := l.Roll(); err != nil {
		t.Fatal(err)
	}
	appendBatch(t, l, batchOf(3, 1000), 3, 1000)
	l.mu.Lock()
	l.epochs.assign(5, 6) // as loadEpochs of 15841790 leaves it
	l.epochsStale = epochsAllStale
	l.mu.Unlock()
	if err := errors.Join(l.Flush(), m.checkpoint()); err != nil {
		t.Fatal(err)
	}
	again := &disk{
		fs: mem.KillClone(), store: &memoryStore{durable: maps.Clone(store.durable), values: maps.Clone(store.values)},
	}
	restarted, result := again.start(t, Config{})
	t.Cleanup(func() { closeManager(t, restarted) })
	l, err := restarted.Log(testTopic)
	if err != nil || len(result.Offline) != 0 {
		t.Fatalf("an intact log is offline: %v, %v", err, result.Offline)
	}
	return l
}
