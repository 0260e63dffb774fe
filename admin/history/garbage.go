package report

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"time"

	"github.com/firnlog/firn/admin"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering"
	"github.com/firnlog/firn/tiering/segment"
	"github.com/firnlog/firn/tiering/verify"
)

// Tier shows what is in the bucket, and its upkeep.
type Tier struct {
	Image    func() *image.Image // the metadata
	Manager  *tiering.Manager
	Verifier *verify.Verifier
	Quorum   Quorum
	Nodes    *Nodes
}

// Quorum reaches the controller; metastore.Store does.
type Quorum interface {
	Ask(ctx context.Context, kind byte, question []byte) ([]byte, error)
}

var _ admin.Tier = (*Tier)(nil)

// ObjectKey is the key under which a segment object lies in the bucket.
func (t *Tier) ObjectKey(tp kafka.TopicIDPartition, entry command.SegmentEntry) string {
	img := t.Image()
	cluster := img.ClusterID
	if topic, found := img.HeadingByID(tp.ID); found {
		cluster = topic.OriginID(cluster, entry.Origin())
	}
	return segment.KeyOf(cluster, tp, entry).String()
}

// Segments lists the segment objects of a partition that are part of its log.
func (t *Tier) Segments(ctx context.Context, tp kafka.TopicIDPartition) iter.Seq2[command.SegmentEntry, error] {
	tree, err := t.Manager.Manifests().Get(ctx, tp)
	if err != nil {
		return func(yield func(command.SegmentEntry, error) bool) { yield(command.SegmentEntry{}, err) }
	}
	return tree.Segments(ctx, tree.Start, math.MaxInt64)
}

// garbageVersion is the first byte of an rpc.Garbage request; the second is 1 to delete now, or 0. The response is a
// view.Garbage in JSON. The request goes to the controller, which alone deletes objects.
const garbageVersion = 1

// Garbage implements admin.Tier.
func (t *Tier) Garbage(ctx context.Context, now bool) (shown view.Garbage, err error) {
	question := []byte{garbageVersion, 0}
	if now {
		question[1] = 1
	}
	answer, err := t.Quorum.Ask(ctx, rpc.Garbage, question)
	if err == nil {
		err = json.Unmarshal(answer, &shown)
	}
	if err != nil {
		return shown, fmt.Errorf("ask the controller what is to be deleted from the bucket: %w", err)
	}
	return shown, nil
}

// AnswerGarbage answers Garbage of any node while this one is the controller.
func (t *Tier) AnswerGarbage(_ context.Context, _ kafka.BrokerID, question []byte) ([]byte, error) {
	if len(question) != 2 || question[0] != garbageVersion {
		return nil, fmt.Errorf("a question about garbage is not known to this program: %w", kafka.UnsupportedVersion)
	}
	if question[1] == 1 {
		t.Manager.Collect()
	}
	status := t.Manager.Collection()
	shown := view.Garbage{
		Grace: status.Waits.Grace, Checkpoints: status.Waits.Checkpoints, Pins: status.Waits.Pins, Due: status.Waits.Due,
		At: unixMilli(status.At),
	}
	if status.Err != nil {
		shown.Error = status.Err.Error()
	}
	return json.Marshal(shown)
}

func unixMilli(at time.Time) int64 {
	if at.IsZero() {
		return 0
	}
	return at.UnixMilli()
}
