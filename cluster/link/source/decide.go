package source

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// decideStep is the timeout for each step of Decide: querying the coordinators, and scanning the logs. It is short
	// because producers are waiting, and the source is probably down.
	decideStep = 5 * time.Second
	scanBytes  = 4 << 20
)

// OpenTransaction is a transaction that has no commit or abort marker in this cluster's copy of a partition.
type OpenTransaction struct {
	kafka.TopicPartition
	ProducerID    int64
	ProducerEpoch int16
	End           int64     // the end offset of the local log
	CaughtUp      time.Time // a time at which the local log was known to be caught up with the source; zero if unknown
}

// Decision specifies whether to commit or abort an open transaction, and why.
type Decision struct {
	Commit bool
	Known  bool // true if the source's own decision was found; otherwise Commit is false
	Reason string
}

// tail summarizes a partition's records at the source beyond the end of our copy.
type tail struct {
	committed map[int64]bool  // whether each producer's first marker is a commit
	missing   map[int64]int64 // the number of each producer's records before its first marker
	complete  bool            // the source's log was read to its end
}

// Decide determines whether to commit or abort each open transaction, using the source's coordinators and logs as far
// as they are still reachable. The decisions are in the order of open.
func (c *Client) Decide(ctx context.Context, open []OpenTransaction) []Decision {
	if len(open) == 0 {
		return nil
	}
	var producers []int64
	byPartition := map[partition][]OpenTransaction{}
	for _, one := range open {
		producers = append(producers, one.ProducerID)
		byPartition[one.TopicPartition] = append(byPartition[one.TopicPartition], one)
	}
	// Ask the transaction coordinators before scanning the logs. If a log still has no marker afterwards, the coordinator
	// has described the transaction that is open in that log, and not a later one.
	describing, cancel := context.WithTimeout(ctx, decideStep)
	defer cancel()
	slices.Sort(producers)
	described, err := c.Transactions(describing, slices.Compact(producers))
	latest := map[int64]Transaction{}
	for _, transaction := range described {
		latest[transaction.ProducerID] = transaction
	}

	scanning, cancel := context.WithTimeout(ctx, decideStep)
	defer cancel()
	var running errgroup.Group
	running.SetLimit(maxParallel)
	tails := map[partition]*tail{}
	for _, tp := range slices.SortedFunc(maps.Keys(byPartition), partition.Compare) {
		rest := &tail{committed: map[int64]bool{}, missing: map[int64]int64{}}
		tails[tp] = rest
		running.Go(func() error { return c.scan(scanning, byPartition[tp], rest) })
	}
	_ = running.Wait() // a failed scan leaves tail.complete false

	decisions := make([]Decision, len(open))
	for i, one := range open {
		rest := tails[one.TopicPartition]
		decisions[i] = decide(one, rest, latest[one.ProducerID], err)
		if missing := rest.missing[one.ProducerID]; decisions[i].Commit && missing > 0 {
			decisions[i].Reason += fmt.Sprintf("; %d of its records in this partition were not copied", missing)
		}
	}
	return decisions
}

// scan reads one partition at the source, starting at the local log's end offset, and records its findings in rest. It
// stops once it has seen a marker for each transaction in open, at a gap in the offsets, or at the high watermark.
func (c *Client) scan(ctx context.Context, open []OpenTransaction, rest *tail) error {
	undecided := func(one OpenTransaction) bool {
		_, ended := rest.committed[one.ProducerID]
		return !ended
	}
	for offset := open[0].End; !rest.complete && slices.ContainsFunc(open, undecided); {
		read, err := c.Read(ctx, open[0].TopicPartition, offset, scanBytes)
		if err != nil {
			return err
		}
		for data := read.RecordBatches; len(data) > 0; {
			batch, after, err := record.Next(data)
			if err != nil && len(data) == len(read.RecordBatches) {
				return err
			} else if err != nil {
				break // the last batch is cut off
			}
			if batch.BaseOffset() > offset {
				return nil // compaction may have removed a marker, and the next one would be that of a later transaction
			}
			if err := rest.add(batch); err != nil {
				return err
			}
			offset, data = batch.NextOffset(), after
		}
		rest.complete = offset >= read.HighWatermark
	}
	return nil
}

func (t *tail) add(batch record.Batch) error {
	if _, ended := t.committed[batch.ProducerID()]; ended || !batch.IsTransactional() {
		return nil
	}
	if !batch.IsControl() {
		t.missing[batch.ProducerID()] += int64(batch.Count())
		return nil
	}
	if err := batch.VerifyCRC(); err != nil {
		return err
	}
	kind, err := batch.ControlType()
	if err == nil {
		t.committed[batch.ProducerID()] = kind == record.Commit
	}
	return err
}

// decide chooses how to end an open transaction. It commits only on evidence about this exact transaction: a
// coordinator describes a producer's latest transaction, but a lagging copy may end in an earlier one that was aborted.
func decide(open OpenTransaction, rest *tail, latest Transaction, failure error) Decision {
	commit, ended := rest.committed[open.ProducerID]
	bump := latest.ProducerEpoch - open.ProducerEpoch // from KIP-890 on, the end of a transaction raises the epoch
	// A transaction starts only after all markers of the previous one are written. So if the copy was caught up after the
	// latest transaction started, its open transaction must be the latest one.
	same := (bump == 0 || bump == 1) && (rest.complete && slices.Contains(latest.Partitions, open.TopicPartition) ||
		!rest.complete && !latest.Start.IsZero() && latest.Start.Before(open.CaughtUp))
	switch {
	case ended && commit:
		return Decision{Commit: true, Known: true, Reason: "the source's log has its commit marker"}
	case ended:
		return Decision{Known: true, Reason: "the source's log has its abort marker"}
	case latest.State == "" && failure != nil:
		return Decision{Reason: "the source's decision is unknown: " + failure.Error()}
	case latest.State == "":
		return Decision{Reason: "the source does not list it: its coordinator is down, or the link's user lacks Describe " +
			"on its transactional id"}
	case !same:
		return Decision{Reason: "the source's decision is unknown: its coordinator may describe a later transaction"}
	}
	switch latest.State {
	case "PrepareCommit", "CompleteCommit":
		return Decision{Commit: true, Known: true, Reason: "the source's coordinator had decided to commit it"}
	case "PrepareAbort", "CompleteAbort", "PrepareEpochFence":
		return Decision{Known: true, Reason: "the source's coordinator had decided to abort it"}
	}
	return Decision{Reason: "the source had not decided yet"}
}
