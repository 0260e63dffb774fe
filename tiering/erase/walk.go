package erase

import (
	"context"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/rewrite"
)

// walk visits the batches of t.covered in order, and each only once. It skips the remote segments that are not wanted.
func (r *Eraser) walk(ctx context.Context, topic kafka.TopicID, t target,
	wanted func(*manifest.Tree, command.SegmentEntry) bool, visit func(record.Batch) error,
) (err error) {
	once := func(batch record.Batch) error {
		if batch.NextOffset() <= t.covered.Next || batch.BaseOffset() >= t.covered.End {
			return nil
		}
		err := visit(batch)
		if err == nil {
			t.covered.Next = batch.NextOffset()
		}
		return err
	}
	remote := func(tree *manifest.Tree, entries []command.SegmentEntry) error {
		for _, entry := range entries {
			if wanted(tree, entry) {
				if err := r.confirmDamage(ctx, tree, entry, r.options.Rewriter.Scan(ctx, stored(tree, entry), once)); err != nil {
					return err
				}
			}
			t.covered.Next = max(t.covered.Next, entry.EndOffset)
		}
		return nil
	}
	local := func(batches []byte) error {
		next, err := t.visitLocal(batches, once)
		if err == nil {
			t.covered.Next = next
		}
		return err
	}
	for room := rewrite.NewRoom(shares); t.covered.Next < t.covered.End && err == nil; {
		err = retry.Do(ctx, untilFinal(), func() error { return r.readNext(ctx, room, topic, &t, remote, local) })
	}
	return err
}
