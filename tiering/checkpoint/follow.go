package checkpoint

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

// requestVersion is the first byte of an rpc.Checkpoint request that asks for a checkpoint or reports shards of
// committed offsets. Writer.HandleRequest handles it on the controller. The layout is:
//
//	version (1 byte), metadata log index that a checkpoint must cover (uvarint; 0 requests no checkpoint),
//	list of (leader epoch of a __consumer_offsets partition, its shard reference as in a root)
const requestVersion = 1

// follow does the Writer's work on a node that is not the controller. It looks up the newest checkpoint, and reports
// this broker's committed offsets. If an upload is waiting for a checkpoint that includes its topic, follow asks the
// controller to write one without waiting for the interval.
func (w *Writer) follow(ctx context.Context) error {
	checkpoints, err := w.options.Quorum.Checkpoints()
	if err != nil {
		return err
	}
	if len(checkpoints) == 0 {
		w.tracker.cover(0)
	} else if err := w.found(ctx, checkpoints[len(checkpoints)-1]); err != nil {
		return err
	}
	if missing := w.tracker.missing(); missing > 0 {
		if err := w.ask(ctx, missing, nil); err != nil {
			return err
		}
	}
	return w.reportOffsets(ctx)
}

func encodeRequest(index uint64, reports []report) []byte {
	question := binary.AppendUvarint([]byte{requestVersion}, index)
	question = binary.AppendUvarint(question, uint64(len(reports)))
	for i := range reports {
		question = reports[i].append(question)
	}
	return question
}

// ask sends an rpc.Checkpoint request to the controller. A nonzero index requests a checkpoint that covers that
// metadata log index. reports lists shards of committed offsets to include in the next checkpoint.
func (w *Writer) ask(ctx context.Context, index uint64, reports []report) error {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if _, err := w.options.Quorum.Ask(ctx, rpc.Checkpoint, encodeRequest(index, reports)); err != nil {
		return fmt.Errorf("request a checkpoint from the controller: %w", err)
	}
	return nil
}

// found records the newest checkpoint, after checking that it exists in this broker's bucket. If it does not, the
// brokers use different buckets, and the others could not read this broker's uploads.
func (w *Writer) found(ctx context.Context, newest command.CheckpointID) error {
	if newest != w.followed {
		key := KeyOf(w.options.ClusterID, newest)
		object, err := w.options.Bucket.Stat(ctx, key)
		if errors.Is(err, objectstore.ErrNotFound) {
			return fmt.Errorf("%s, which the controller wrote, is not in this broker's object store; check that "+
				"firn.object.store is the same on all nodes: %w", key, err)
		}
		if err != nil {
			return fmt.Errorf("find the latest checkpoint: %w", err)
		}
		w.followed, w.followedObject = newest, object
	}
	w.tracker.cover(newest.Index)
	return nil
}

// HandleRequest serves an rpc.Checkpoint request from a broker's Writer, on the controller. It does not wait for a
// requested checkpoint, because brokers learn of new checkpoints through the metadata.
func (w *Writer) HandleRequest(_ context.Context, from kafka.BrokerID, question []byte) ([]byte, error) {
	c := command.NewCursor(question)
	switch version := c.Uint8(); version {
	case requestVersion:
	case watermarksVersion:
		return w.serveWatermarks(from, &c)
	case checkVersion:
		w.suspected.Store(true)
		w.tracker.nudge()
		return nil, nil
	default:
		c.Fail(fmt.Sprintf("version %d is not supported by release %s", version, buildinfo.Release))
	}
	index, reports := c.Uvarint(), list(&c, 1+minRefBytes, readReport)
	if err := c.Finish(); err != nil {
		return nil, fmt.Errorf("invalid checkpoint request from broker %d: %w: %w", from, kafka.InvalidRequest, err)
	}
	// A broker that becomes the controller receives its own requests until its image shows the change. Ignore them: a
	// checkpoint request would wake the writer that just sent it, and a report would replace the newer offsets that this
	// node now writes as the controller.
	if from == w.options.BrokerID {
		return nil, nil
	}
	if index > 0 {
		w.tracker.order(index)
	}
	if len(reports) == 0 {
		return nil, nil
	}
	term, err := w.options.Quorum.Reign()
	if err != nil {
		return nil, err
	}
	img := w.options.Metadata.Image()
	for _, report := range reports {
		if report.ref.kind == shardOfOffsets && leads(img, from, report.ref.number, report.epoch) {
			report.from, report.term = from, term
			w.tracker.report(report)
		}
	}
	return nil, nil
}
