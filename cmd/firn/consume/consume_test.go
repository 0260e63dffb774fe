package consume

import (
	"bytes"
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/records"
)

// fetched is a partition's answer with records at the given offsets.
func fetched(partition int32, offsets ...int64) *kgo.FetchPartition {
	answer := &kgo.FetchPartition{Partition: partition}
	for _, offset := range offsets {
		answer.Records = append(answer.Records, &kgo.Record{Topic: "t", Partition: partition, Offset: offset,
			Value: []byte{byte('a' + offset)}})
	}
	return answer
}

func readingOf(t *testing.T, spans TopicSpans, limit int64) *Reading {
	t.Helper()
	output, err := records.NewOutput(`%p%v `, records.OutputForm{})
	if err != nil {
		t.Fatal(err)
	}
	r := NewReading(spans, limit)
	r.Output = output
	return r
}

func (r *Reading) mustTake(t *testing.T, out *bytes.Buffer, answers ...*kgo.FetchPartition) {
	t.Helper()
	for _, answer := range answers {
		if err := r.take(out, answer, "t"); err != nil {
			t.Fatal(err)
		}
	}
}

// TestAReadingEndsWhereItsPartitionsEndedWhenItBegan: what producers add meanwhile is not printed.
//
// A read stops at the end offsets that the partitions had when it started.
func TestAReadingEndsWhereItsPartitionsEndedWhenItBegan(t *testing.T) {
	r := readingOf(t, TopicSpans{"t": {0: {Start: 2, End: 4}, 1: {Start: 0, End: 2}}}, 0)
	var out bytes.Buffer
	r.mustTake(t, &out, fetched(0, 1, 2))
	r.mustTake(t, &out, fetched(1, 0, 1, 2, 3))
	if r.Finished() {
		t.Fatal("finished with partition 0 at offset 3 of 4")
	}
	r.mustTake(t, &out, fetched(0, 3, 4, 5), fetched(1, 4), fetched(0, 6))
	if want := "0c 1a 1b 0d "; out.String() != want || !r.Finished() {
		t.Errorf("printed %q, finished %v, want %q", out.String(), r.Finished(), want)
	}
}

// TestEmptyPartitionsAreNotWaitedFor: of three partitions one is empty, and all that have records are read.
func TestEmptyPartitionsAreNotWaitedFor(t *testing.T) {
	r := readingOf(t, TopicSpans{"t": {0: {Start: 0, End: 1}, 1: {Start: 0, End: 0}, 2: {Start: 5, End: 6}}}, 0)
	if begins := r.Begins(); len(begins["t"]) != 2 {
		t.Fatalf("reads %v, want partitions 0 and 2", begins)
	}
	var out bytes.Buffer
	r.mustTake(t, &out, fetched(2, 5), fetched(0, 0))
	if want := "2f 0a "; out.String() != want || !r.Finished() {
		t.Errorf("printed %q, finished %v, want %q", out.String(), r.Finished(), want)
	}
	if r := readingOf(t, TopicSpans{"t": {0: {Start: 7, End: 7}}}, 0); !r.Finished() {
		t.Error("a topic without records is waited for")
	}
}

func TestALimitCountsPrintedRecords(t *testing.T) {
	r := readingOf(t, TopicSpans{"t": {0: {Start: 0, End: 9}, 1: {Start: 0, End: 9}}}, 3)
	var out bytes.Buffer
	r.mustTake(t, &out, fetched(0, 0, 1), fetched(1, 0, 1, 2), fetched(0, 2))
	if want := "0a 0b 1a "; out.String() != want || !r.Finished() {
		t.Errorf("printed %q, finished %v, want %q", out.String(), r.Finished(), want)
	}
}

func TestOffsetsWithoutARecordAreStillPassed(t *testing.T) {
	t.Run("a hole at the end, seen from what lies beyond", func(t *testing.T) {
		r := readingOf(t, TopicSpans{"t": {0: {Start: 0, End: 3}}}, 0)
		var out bytes.Buffer
		r.mustTake(t, &out, fetched(0, 0, 5))
		if out.String() != "0a " || !r.Finished() {
			t.Errorf("printed %q, finished %v", out.String(), r.Finished())
		}
	})
	t.Run("a commit marker at the end is passed and not printed", func(t *testing.T) {
		r := readingOf(t, TopicSpans{"t": {0: {Start: 0, End: 2}}}, 0)
		var out bytes.Buffer
		answer := fetched(0, 0, 1)
		answer.Records[1].Attrs = kgo.NewRecordAttrs(kgo.RecordAttrsOpts{Control: true})
		r.mustTake(t, &out, answer)
		if out.String() != "0a " || !r.Finished() {
			t.Errorf("printed %q, finished %v", out.String(), r.Finished())
		}
	})
	t.Run("following has no end", func(t *testing.T) {
		r := readingOf(t, TopicSpans{"t": {0: {Start: 0, End: math.MaxInt64}}}, 0)
		r.mustTake(t, &bytes.Buffer{}, fetched(0, 0, 1, 2))
		if r.Finished() {
			t.Error("finished")
		}
	})
}

type fullOutput struct{}

func (fullOutput) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

func TestAFailedWriteEndsTheReading(t *testing.T) {
	r := readingOf(t, TopicSpans{"t": {0: {Start: 0, End: 2}}}, 0)
	if err := r.take(fullOutput{}, fetched(0, 0), "t"); err == nil || !strings.Contains(err.Error(), "no space left") {
		t.Errorf("error %v", err)
	}
}
