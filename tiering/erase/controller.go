package erase

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
)

// checkpointsNeeded is how many checkpoints must omit an object before its deletion, as in garbage collection.
const checkpointsNeeded = 2

// controllerRole deletes an erasure's obsolete objects, and advances the erasure to its next stage.
type controllerRole struct{ *Eraser }

func (c controllerRole) due(img *image.Image) []*image.Erasure {
	return slices.DeleteFunc(slices.Clone(img.Erasures), func(e *image.Erasure) bool {
		return img.Controller != c.options.NodeID || !isRunning(e)
	})
}

func (c controllerRole) work(ctx context.Context, e *image.Erasure) (err error) {
	var unreached []string
	switch e.Stage {
	case image.ErasureRewriting:
		err = c.checkpoint(ctx, e.StageIndex, 1)
	case image.ErasureCollecting:
		unreached, err = c.collect(ctx, e)
	case image.ErasureFinishing:
		err = c.finish(ctx, e)
	}
	img := c.options.Metadata.Image()
	if err != nil || len(e.Unread(img))+len(e.Unconfirmed(img)) > 0 ||
		e.Stage == image.ErasureConfirming && e.AwaitsTable(tableOf(img, e)) {
		return err // work runs again whenever a node reports progress
	}
	err = c.propose(ctx, command.AdvanceErasure{
		ID: e.ID, Stage: e.Stage, At: c.options.Now().UnixMilli(), ElapsedMs: c.options.Metadata.ElapsedMs(),
		Unreached: unreached,
	})
	if err == nil {
		c.options.Logger.Info("erasure advanced", "erasure", e.ID.Hex(), "topic", e.Topic, "stage", (e.Stage + 1).String())
	}
	return err
}

// checkpoint is like checkpointed, but first requests the missing checkpoints instead of waiting for the checkpoint
// interval.
func (c controllerRole) checkpoint(ctx context.Context, index uint64, needed int) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for i := 0; i < needed && c.checkpointed(index, needed) != nil; i++ {
		if err := c.options.Checkpoint(ctx); err != nil {
			return fmt.Errorf("write a checkpoint: %w", err)
		}
	}
	return c.checkpointed(index, needed)
}

// finish deletes the key list once no restore can need it, and writes the receipt.
func (c controllerRole) finish(ctx context.Context, e *image.Erasure) error {
	if err := c.checkpoint(ctx, e.StageIndex, checkpointsNeeded); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	abandoned, err := c.abandonedLists(ctx, e)
	if err != nil {
		return err
	}
	for _, key := range append(abandoned, e.KeyList) {
		if err := c.deleteList(ctx, key); err != nil {
			return fmt.Errorf("delete the key list: %w", err)
		}
	}
	receipt, err := json.MarshalIndent(newReceipt(e), "", "  ")
	if err == nil {
		err = c.put(ctx, ReceiptKey(e), append(receipt, '\n'))
	}
	if err != nil {
		return fmt.Errorf("write the receipt: %w", err)
	}
	return nil
}

// abandonedAfter is the age at which an unreferenced key list is deleted. It far exceeds both the duration of Start and
// the clock skew.
const abandonedAfter = 24 * time.Hour

// abandonedLists returns the key lists that were uploaded for erasures that never reached the metadata.
func (c controllerRole) abandonedLists(ctx context.Context, e *image.Erasure) (keys []string, err error) {
	img, err := c.current(ctx)
	if err != nil {
		return nil, err
	}
	before := listKey(img.ClusterID, e.OrderedAt-abandonedAfter.Milliseconds(), e.ID)
	err = c.options.Bucket.List(ctx, listPrefix(img.ClusterID), "", func(object objectstore.ObjectInfo) error {
		used := slices.ContainsFunc(img.Erasures, func(other *image.Erasure) bool { return other.KeyList == object.Key })
		if !used && object.Key < before {
			keys = append(keys, object.Key)
		}
		return nil
	})
	return keys, err
}

func (r *Eraser) deleteList(ctx context.Context, key string) error {
	err := r.options.Owns(ctx)
	if err == nil {
		err = r.options.Bucket.Delete(ctx, key)
	}
	if err == nil {
		_, err = objectstore.Purge(ctx, r.options.Bucket, key, nil)
	}
	return err
}

func (r *Eraser) put(ctx context.Context, key string, data []byte) error {
	return r.options.Bucket.Put(ctx, key, bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{})
}
