package tiering_test

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// playTransactions starts a broker and writes a log, one batch for each word. "k=v" is a record, and "1:k=v" one in a
// transaction of producer 1, which "1:commit" or "1:abort" ends. "|" seals the segment, "pad" is a large record, and
// "loss" removes what is not uploaded.
func playTransactions(t *testing.T, script string) *broker {
	b := start(t, newDisks(t), brief())
	for word := range strings.FieldsSeq(script) {
		options := record.PlainProducer()
		if producer, rest, found := strings.Cut(word, ":"); found {
			word, options.ProducerID = rest, get[int64](t)(strconv.ParseInt(producer, 10, 64))
			options.ProducerEpoch, options.BaseSequence, options.Transactional = 0, 0, true
			for _, p := range b.log().Producers() {
				if p.ProducerID == options.ProducerID {
					options.BaseSequence = p.LastSequence + 1
				}
			}
		}
		switch word {
		case "|":
			b.seal()
		case "loss":
			b.sleep(10 * time.Second)
			epoch := b.log().LatestEpoch()
			b.log().Follow(epoch)
			must(t, b.log().TruncateAs(epoch, b.tierState().End))
			b.propose(bump)
			b.settle()
		case "commit":
			b.append(record.NewEndMarker(options.ProducerID, 0, 1, record.EndMarker{Type: record.Commit}))
		case "abort":
			b.append(record.NewEndMarker(options.ProducerID, 0, 1, record.EndMarker{Type: record.Abort}))
		default:
			key, _, _ := strings.Cut(word, "=")
			value := []byte(word)
			if word == "pad" {
				value = make([]byte, 700<<10)
				_, _ = rand.NewChaCha8([32]byte{}).Read(value)
			}
			builder := record.NewBuilder(options)
			builder.Append(time.Now().UnixMilli(), []byte(key), value)
			b.append(builder.Build())
		}
	}
	b.sleep(10 * time.Second)
	return b
}

// expectServed checks what a read_committed consumer gets from the bucket from each offset on, and a bulk read.
func (b *broker) expectServed(when, want string) {
	b.t.Helper()
	end := b.tierState().End
	options := bulk.Options{Bucket: b.bucket, Snapshot: b.pinned(0, end), ReadCommitted: true}
	all, _, err := bulkRead(b.t.Context(), options, 0, end)
	must(b.t, err)
	words := func(records []outcome, from int64) string {
		var values []string
		for _, r := range records {
			if r.offset >= from {
				values = append(values, r.value)
			}
		}
		return strings.Join(values, " ")
	}
	if got := words(all, 0); got != want {
		b.t.Errorf("%s, a bulk read returns %q, want %q", when, got, want)
	}
	for from := range end {
		if got, want := words(b.fetchCommitted(from, end), from), words(all, from); got != want {
			b.t.Errorf("%s, a consumer gets %q from offset %d, and a bulk read %q", when, got, from, want)
		}
	}
}

// fetchCommitted also checks that no response has two entries for a transaction: librdkafka and franz-go drop one entry
// at each abort marker.
func (b *broker) fetchCommitted(offset, end int64) []outcome {
	var visible []record.Batch
	for offset < end {
		result := get[storage.RemoteReadResult](b.t)(b.fetchRemote(b.t.Context(),
			storage.RemoteReadRequest{Offset: offset, MaxBytes: 1 << 20, AtLeastOne: true, UpTo: end}))
		var entries []record.AbortedTransaction
		seen := map[record.AbortedTransaction]bool{}
		for _, a := range result.Aborted {
			entry := record.AbortedTransaction{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset}
			if seen[entry] {
				b.t.Errorf("a fetch from offset %d lists a transaction twice: %v", offset, result.Aborted)
			}
			seen[entry], entries = true, append(entries, entry)
		}
		var filter record.ReadCommitted
		filter.Reset(entries)
		for data := append([]byte(nil), result.Data...); len(data) > 0; {
			batch, rest, err := record.Next(data)
			must(b.t, err)
			data = rest
			if filter.Visible(batch) {
				visible = append(visible, batch)
			}
		}
		result.Release()
		if result.NextOffset <= offset {
			break
		}
		offset = result.NextOffset
	}
	return get[[]outcome](b.t)(outcomes(visible, 0, end))
}

// Earlier releases replaced a lost marker without looking at the bucket.
func TestRewritesKeepTheCommittedRecordsOfObjectsThatDisagree(t *testing.T) {
	const more = " | x=1 | x=2 | x=3 | x=4 | x=5 | x=6 | x=7 | x=8 | x=9 | x=0 |"
	const xs = " x=1 x=2 x=3 x=4 x=5 x=6 x=7 x=8 x=9 x=0"
	for _, c := range []struct {
		name, script, served, compacted string
		separate                        bool
	}{
		{"a commit was replaced by an abort", "k=1 | 1:k=2 | 1:a=2 | 1:commit loss 1:abort", "k=1 k=2 a=2", "k=2 a=2", false},
		{"the producer continued and aborted", "1:k=1 | 1:commit loss 1:k=2 1:abort", "k=1", "k=1", false},
		{"markers swapped offsets", "k=1 1:k=2 2:k=3 | 1:abort 2:abort loss 2:abort 1:abort", "k=1", "k=1", false},
		{
			"the lost marker was above the next transaction", "k=1 1:k=2 | a=1 a=2 a=3 1:abort loss 1:abort 1:b=1 1:commit",
			"k=1 b=1", "k=1 b=1", false,
		},
		{
			"the producer continued and committed", "k=1 b=1 1:k=2 | a=1 a=2 1:abort loss a=3 | 1:b=2 1:commit",
			"k=1 b=1 a=3 b=2", "k=1 a=3 b=2", true,
		},
	} {
		t.Run(c.name+", merge", func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b := playTransactions(t, c.script+more)
				b.expectServed("before", c.served+xs)
				before := b.tierState().Segments
				b.merge(keptForEver(), 5, nil)
				b.expectServed("after the merge", c.served+xs)
				if after := b.tierState().Segments; after >= before || (after > 2) != c.separate {
					t.Errorf("%d of %d objects are left", after, before)
				}
			})
		})
		t.Run(c.name+", compaction", func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b := playTransactions(t, c.script+more)
				must(t, b.log().SetCleaned(storage.LocalCopy, storage.Cleaned{Offset: b.tierState().End}))
				for range 3 { // the later passes remove markers
					b.clean(cleanBy(1<<20, time.Second), nil)
					b.expectServed("after the compaction", c.compacted+" x=0")
					b.sleep(2 * time.Second)
				}
			})
		})
	}
}

func TestTheBucketHasTheOutcomeOfATransactionWithoutAMarker(t *testing.T) {
	for _, c := range []struct {
		name, script string
		committed    bool
		compacted    bool // the same, after a compaction
	}{
		{"committed", "1:k=1 | 1:commit", true, true},
		{"aborted", "1:k=1 | 1:abort", false, false},
		{"after an aborted one", "1:k=1 1:abort 1:k=2 | 1:commit", true, true},
		{"after a committed one", "1:k=1 1:commit 1:k=2 | 1:abort", false, false},
		{"beside an aborted one", "2:a=1 1:k=1 | 2:abort 1:commit", true, true},
		{"committed over several segments", "1:k=1 | 1:a=1 | k=2 | 1:commit", true, true},
		{"aborted over several segments", "1:k=1 | 1:a=1 | k=2 | 1:abort", false, false},
		{"after the first chunk", "1:pad 1:commit 3:a=1 3:pad 3:abort 2:pad 2:abort 1:k=1 1:k=2 | 1:commit", true, true},
		{"with all records replaced", "1:k=1 k=2 | 1:commit", true, false},
		{"after an earlier loss", "1:k=1 | a=1 a=2 a=3 a=4 1:abort loss 1:abort 1:k=2 | 1:commit", true, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b := playTransactions(t, c.script+" loss")
				expect := func(when string, want bool) {
					open := b.log().OpenTransactions()
					got, err := b.rewriter(nil).WasCommitted(t.Context(), eventsID, open[len(open)-1])
					if err != nil || got != want {
						t.Errorf("%s: committed is %t, %v", when, got, err)
					}
				}
				expect("as uploaded", c.committed)
				b.clean(cleanBy(1<<30, time.Hour), nil)
				expect("after a compaction", c.compacted)
			})
		})
	}
}

func TestOnlyAReadableListDecidesATransaction(t *testing.T) {
	for _, end := range []string{"commit", "abort"} {
		t.Run(end, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				b := playTransactions(t, "2:a=1 1:k=1 | b=1 | 2:abort 1:"+end+" loss")
				open, first, last := b.log().OpenTransactions()[1], b.tailAt(0).Key().String(), b.tailAt(2).Key().String()
				read := func() (bool, error) { return b.rewriter(nil).WasCommitted(t.Context(), eventsID, open) }
				b.bucket.SetRules(objectstoretest.Rule{When: objectstoretest.On(objectstore.OpGet), Then: objectstoretest.Refuse()})
				if _, err := read(); err == nil {
					t.Error("there is an outcome during an outage")
				}
				b.bucket.SetRules()
				must(t, b.disks.bucket.Delete(t.Context(), first))
				if committed, err := read(); err != nil || committed != (end == "commit") {
					t.Errorf("without the older object, committed is %t, %v", committed, err)
				}
				must(t, b.disks.bucket.Delete(t.Context(), last))
				if _, err := read(); err == nil {
					t.Error("there is an outcome without any list")
				}
			})
		})
	}
}
