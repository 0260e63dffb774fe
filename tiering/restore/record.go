package restore

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// maxRecordBytes bounds the allocation for a Record. It is enough for a million partitions.
const maxRecordBytes = 256 << 20

// Record is what a restore stores below the new cluster's prefix: its choice after the claim, and also its result
// before the first checkpoint. It is JSON so that operators can read it. Times are Unix milliseconds, and ids are
// hexadecimal.
type Record struct {
	Cluster    string         `json:"cluster"` // the cluster that was restored
	Successor  string         `json:"successor"`
	Checkpoint string         `json:"checkpoint"`
	Point      *RecordedPoint `json:"point,omitempty"`
	SkipBackup bool           `json:"skip_backup,omitempty"`
	Result     *Result        `json:"result,omitempty"` // nil until the topics are restored
}

// RecordedPoint is a backup.PointID in a Record.
type RecordedPoint struct {
	Generation uint64 `json:"generation"`
	Term       uint64 `json:"term"`
	Round      uint64 `json:"round"`
}

// Result is what a restore has achieved, together with those that have added topics of the same cluster since.
type Result struct {
	Verdict verdict.Verdict `json:"verdict"`
	// PointAt is the time of the restore point, or 0 if a topic was restored without one.
	PointAt   int64             `json:"point_at,omitempty"`
	Inexact   []RecordedInexact `json:"inexact_partitions,omitempty"`
	Uncovered []string          `json:"uncovered_topics,omitempty"`
	// Topics holds the partitions of the tiered topics, by topic id.
	Topics map[string][]RecordedPartition `json:"topics"`
}

// RecordedInexact is an Inexact in a Result.
type RecordedInexact struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Reason    string `json:"reason"`
}

// RecordedPartition is the result for one partition.
type RecordedPartition struct {
	CompleteUntil int64      `json:"complete_until,omitempty"`
	Lost          [][2]int64 `json:"lost,omitempty"` // start and end offsets
	// The last high watermark that the lost cluster reported, and when. ReportedAt is 0 if there is none.
	HighWatermark int64 `json:"high_watermark,omitempty"`
	ReportedAt    int64 `json:"reported_at,omitempty"`
}

// recordKey names the restored cluster too, because a node can take topics from several clusters.
func recordKey(cluster, successor string) string {
	return successor + "/meta/restore/" + cluster + ".json"
}

// NewRecord returns the record of the plan's choice.
func (p *Plan) NewRecord(successor kafka.UUID, skipBackup bool) *Record {
	record := &Record{
		Cluster: p.Cluster.Hex(), Successor: successor.Hex(), Checkpoint: p.Choice.Checkpoint, SkipBackup: skipBackup,
	}
	if p.Choice.Point != (backup.PointID{}) {
		record.Point = new(RecordedPoint(p.Choice.Point))
	}
	return record
}

// Choice returns the checkpoint and the restore point that the restore has chosen.
func (r *Record) Choice() *Choice {
	choice := &Choice{Checkpoint: r.Checkpoint}
	if r.Point != nil {
		choice.Point = backup.PointID(*r.Point)
	}
	return choice
}

// Write stores the record, and replaces an earlier one.
func (r *Record) Write(ctx context.Context, bucket objectstore.Bucket) error {
	data, err := json.Marshal(r)
	if err == nil {
		data = append(data, '\n')
		err = bucket.Put(ctx, recordKey(r.Cluster, r.Successor), bytes.NewReader(data), int64(len(data)),
			objectstore.PutOptions{})
	}
	if err != nil {
		return fmt.Errorf("write the record of the restore: %w", err)
	}
	return nil
}

// ReadRecord returns the record of the restore of cluster into successor. It returns nil if that is missing, corrupt or
// archived. Callers then infer what they need, so the record never blocks a restore.
func ReadRecord(ctx context.Context, bucket objectstore.Bucket, cluster, successor kafka.UUID) (*Record, error) {
	key := recordKey(cluster.Hex(), successor.Hex())
	var data []byte
	info, err := bucket.Stat(ctx, key)
	if err == nil && info.Size > 0 && info.Size <= maxRecordBytes {
		data = make([]byte, info.Size)
		_, err = bucket.Get(ctx, key, 0, data)
	}
	switch {
	case errors.Is(err, objectstore.ErrNotFound), errors.Is(err, objectstore.ErrArchived),
		errors.Is(err, io.ErrUnexpectedEOF):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("read the record of an earlier restore: %w", err)
	}
	record := &Record{}
	if valid := json.Unmarshal(data, record) == nil; !valid || recordKey(record.Cluster, record.Successor) != key {
		return nil, nil
	}
	return record, nil
}

// Continued returns the record of the restore that this one continues, or nil: an unfinished restore of cluster, or an
// earlier one into s.Into. A zero cluster stands for the one that MakePlan would select.
func (s Succession) Continued(ctx context.Context, bucket objectstore.Bucket, cluster kafka.UUID) (*Record, error) {
	if cluster.IsZero() {
		var err error
		if cluster, err = chooseCluster(ctx, bucket); err != nil {
			return nil, err
		}
	}
	claims, err := checkpoint.Claims(ctx, bucket, cluster)
	if err != nil || len(claims) == 0 {
		return nil, err
	}
	if claims[len(claims)-1].Successor != s.Into {
		if unfinished, err := UnfinishedClaim(ctx, bucket, cluster); unfinished == nil {
			return nil, err
		}
	}
	return ReadRecord(ctx, bucket, cluster, claims[0].Successor)
}
