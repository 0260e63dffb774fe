package consume

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
)

// heldTimeout limits how long a check for open transactions can delay the output, as while a broker is down.
const heldTimeout = time.Second

// heldWatch finds the partitions in which an open transaction keeps --follow waiting.
type heldWatch struct {
	next time.Time
	// open has the partitions that had an open transaction at the last check.
	open map[kafka.TopicPartition]openTransaction
}

type openTransaction struct {
	stable int64 // the partition's last stable offset
	noted  bool
}

// noteHeld prints a note, once for each transaction, if it has been open for records.HeldPatience.
func (r *Reading) noteHeld(client *cli.Session) {
	w := r.held
	if w == nil || len(r.left) == 0 || time.Now().Before(w.next) {
		return
	}
	ctx, cancel := context.WithTimeout(client.Ctx, heldTimeout)
	defer cancel()
	// The next check repeats a failed lookup.
	written, _ := client.Admin.ListEndOffsets(ctx, cli.SortedKeys(r.left)...)
	stable, _ := client.Admin.ListCommittedOffsets(ctx, cli.SortedKeys(r.left)...)
	w.next = time.Now().Add(records.HeldPatience)
	warn(r.stderr, w.compare(r.left, written, stable))
}

// compare returns a note about the partitions whose last stable offset has not moved since the previous call.
func (w *heldWatch) compare(read TopicSpans, written, stable kadm.ListedOffsets) string {
	var held records.Held
	open := map[kafka.TopicPartition]openTransaction{}
	stable.Each(func(at kadm.ListedOffset) {
		end, found := written.Lookup(at.Topic, at.Partition)
		if _, wanted := read[at.Topic][at.Partition]; !wanted || !found || at.Err != nil || end.Offset <= at.Offset {
			return
		}
		tp := kafka.TopicPartition{Topic: at.Topic, Partition: at.Partition}
		before, known := w.open[tp]
		stuck := known && before.stable == at.Offset
		open[tp] = (openTransaction{stable: at.Offset, noted: stuck})
		if stuck && !before.noted {
			held.Add(at.Topic, at.Partition, at.Offset)
		}
	})
	w.open = open
	return held.Note()
}
