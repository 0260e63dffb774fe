package compaction

import (
	"slices"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
)

// overwrittenLog has seven batches of producer 7 with the same key, the last of which was appended at time 1000.
func overwrittenLog(transactional, replicated bool) *memLog {
	log := logOf(record.None, 0, 1, 1, 0)
	sealed := &log.segments[0]
	for offset := range int64(7) {
		options := record.PlainProducer()
		options.ProducerID, options.ProducerEpoch, options.BaseSequence = 7, 0, int32(offset)
		options.BaseOffset, options.Transactional = offset, transactional
		batch := record.NewBuilder(options)
		batch.Append(1, []byte("a"), []byte("value"))
		sealed.batches = append(sealed.batches, batch.Build())
		sealed.Size += int64(len(sealed.batches[offset]))
	}
	sealed.EndOffset, log.stable, log.replicated = 7, 7, replicated
	log.segments[1].BaseOffset, log.segments[1].EndOffset = 7, 7
	log.producers = map[int64]storage.LastRecord{7: {FirstDataOffset: 2, LastDataOffset: 6, AppendedAt: 1000}}
	return log
}

// sequencesAfter runs the pass that is due at a time, if any, and returns the sequences of the remaining batches.
func sequencesAfter(t *testing.T, log *memLog, now int64) (sequences []int32) {
	t.Helper()
	state, err := log.State()
	if err == nil && assess(state, now).Due(0.5) {
		_, err = clean(t.Context(), log, newWorkspace(1<<16, 0.9), passOptions{Now: now})
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, batch := range log.segments[0].batches {
		sequences = append(sequences, record.Batch(batch).BaseSequence())
	}
	return sequences
}

// A replica that copies the log recognises a retry only by the header of its batch.
func TestBatchesThatAProducerMayRetryKeepTheirHeaders(t *testing.T) {
	log := overwrittenLog(false, true)
	if got := sequencesAfter(t, log, 2000); !slices.Equal(got, []int32{2, 3, 4, 5, 6}) {
		t.Fatalf("the sequences %v are left, want the last five", got)
	}
	for _, batch := range log.segments[0].batches[:4] {
		if record.Batch(batch).Count() != 0 {
			t.Errorf("%v has kept an overwritten record", record.Batch(batch))
		}
	}
	if got := sequencesAfter(t, log, 1000+retryWindowMs); !slices.Equal(got, []int32{6}) {
		t.Errorf("after the retry window the sequences %v are left, want the last one", got)
	}
}

func TestNoHeadersAreKeptWhereNoRetryNeedsThem(t *testing.T) {
	for name, log := range map[string]*memLog{
		"a single replica":     overwrittenLog(false, false),
		"an ended transaction": overwrittenLog(true, true),
	} {
		if got := sequencesAfter(t, log, 2000); !slices.Equal(got, []int32{6}) {
			t.Errorf("%s: the sequences %v are left, want the last one", name, got)
		}
	}
}
