//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
)

const (
	terabyte = 1e12
	// wholeSegment is the default of segment.bytes. On average half of one is not in the bucket yet.
	wholeSegment = 1 << 30
	// untieredBytes are enough for the copying to outweigh the begin and the end of a move.
	untieredBytes = 4e9
)

func moveRow() entry {
	return entry{
		Row: report.Row{
			Name: "scale-move", Section: scaleSection, Class: "–", Subject: "tiered", Base: "untiered",
			What: "A partition's only replica is reassigned within three nodes, without a throttle or clients, and timed from " +
				"request to completion. The tiered partition simulates 1 TB: 931 segments in a file:// bucket, each with one " +
				"record instead of 1 GiB, and half a 1 GiB segment on disk. The untiered time for 1 TB is extrapolated from the " +
				"bytes copied. The nodes share a core and a disk, and replicate over loopback",
			Metrics: []report.Metric{report.MoveTime, report.Copied, report.TerabyteMove}, ByName: true, Seconds: 80,
		},
		run: moves,
	}
}

func moves(ctx context.Context, b *bench) (report.Result, error) {
	bucket, err := b.folder("store")
	if err != nil {
		return report.Result{}, err
	}
	defer b.stopAll()
	r, err := b.cluster(ctx, firnAuto, []string{
		storeIn(bucket), "min.insync.replicas=1", "remote.log.manager.task.interval.ms=1000",
	})
	if err != nil {
		return report.Result{}, err
	}
	scale := b.options.effort.scale
	tiered := &mover{bench: b, cluster: r, topic: b.topicName(), segments: int(terabyte / wholeSegment * scale)}
	untiered := &mover{bench: b, cluster: r, topic: b.topicName()}
	if err := errors.Join(tiered.make(ctx, wholeSegment/2*scale), untiered.make(ctx, untieredBytes*scale)); err != nil {
		return report.Result{}, err
	}
	return b.compare(ctx, comparison{
		subject: side{run: tiered.run, after: tiered.settle}, base: &side{run: untiered.run, after: untiered.settle},
		blocks: min(b.options.effort.blocks, scaleRuns),
	})
}

// mover moves a partition from node to node.
type mover struct {
	bench    *bench
	cluster  *running
	topic    string
	segments int // in the bucket; 0: it is not tiered
	place    int // of its node among the cluster's
}

// make creates the topic with its history, and so many bytes behind that.
func (m *mover) make(ctx context.Context, bytes float64) error {
	settings := map[string]string{"retention.ms": "-1"}
	if m.segments > 0 {
		settings["remote.storage.enable"], settings["local.retention.ms"] = "true", "1000"
	}
	if err := m.cluster.createTopic(ctx, m.topic, 1, settings); err != nil {
		return err
	}
	replicas, err := m.replicas(ctx)
	if err != nil {
		return err
	}
	m.place = int(replicas[0]) - 1
	if err := m.writeHistory(ctx); err != nil {
		return err
	}
	batch, err := m.bench.events.Encode(largeShape(), time.Now().UnixMilli(), 1)
	if err != nil {
		return err
	}
	_, err = replay.Produce{
		Address: m.cluster.nodes[m.place].Address, Topic: m.topic, Partitions: 1, Acks: replay.AcksAll, Batch: batch,
		Connections: 1, InFlight: 4, Requests: int64(bytes) / int64(len(batch.Data)),
	}.Run(ctx)
	return errors.Join(err, m.awaitHistory(ctx), m.settle(ctx))
}

// writeHistory makes a segment of each record, by their times: they are further apart than segment.ms.
func (m *mover) writeHistory(ctx context.Context) error {
	const apart = 8 * 24 * time.Hour
	for i := range m.segments {
		record := &kgo.Record{Topic: m.topic, Timestamp: time.Now().Add(-time.Duration(m.segments-i) * apart)}
		if err := m.cluster.client.ProduceSync(ctx, record).FirstErr(); err != nil {
			return fmt.Errorf("write the history of %s: %w", m.topic, err)
		}
	}
	return nil
}

func (m *mover) awaitHistory(ctx context.Context) error {
	if m.segments == 0 {
		return nil
	}
	return every(ctx, 200*time.Millisecond, 3*time.Minute, func(ctx context.Context) error {
		listed, err := m.cluster.admin.ListLatestRemoteOffsets(ctx, m.topic)
		if last, _ := listed.Lookup(m.topic, 0); err == nil && last.Offset != int64(m.segments-1) {
			err = fmt.Errorf("the bucket has %s up to offset %d of %d", m.topic, last.Offset, m.segments)
		}
		return err
	})
}

func (m *mover) replicas(ctx context.Context) ([]int32, error) {
	request := kmsg.NewPtrMetadataRequest() // the admin client would answer from its cache
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &m.topic}}
	answer, err := request.RequestWith(ctx, m.cluster.client)
	if err == nil {
		err = kerr.ErrorForCode(answer.Topics[0].ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("the replicas of %s: %w", m.topic, err)
	}
	return answer.Topics[0].Partitions[0].Replicas, nil
}

func (m *mover) run(ctx context.Context, _ int64) (int64, report.Values, error) {
	m.place = (m.place + 1) % clusterNodes
	target := []int32{int32(m.place + 1)}
	began := time.Now()
	answers, err := m.cluster.admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{m.topic: {0: target}})
	if err = errors.Join(err, answers.Error()); err != nil {
		return 0, nil, fmt.Errorf("move %s: %w", m.topic, err)
	}
	err = eventually(ctx, 5*time.Minute, func(ctx context.Context) error {
		replicas, err := m.replicas(ctx)
		if err == nil && !slices.Equal(replicas, target) {
			err = fmt.Errorf("%s has the replicas %v, not %v", m.topic, replicas, target)
		}
		return err
	})
	if err != nil {
		return 0, nil, err
	}
	seconds := time.Since(began).Seconds()
	copied, err := m.onDisk()
	values := report.Values{report.MoveTime: seconds, report.Copied: float64(copied) / 1e6, report.TerabyteMove: seconds}
	if m.segments == 0 {
		values[report.TerabyteMove] *= terabyte / float64(copied)
	}
	return copied, values, err
}

// onDisk are the bytes of the partition's segments on its node.
func (m *mover) onDisk() (bytes int64, err error) {
	files, err := filepath.Glob(filepath.Join(m.cluster.logDirOf(m.cluster.nodes[m.place]), m.topic+"-0", "*.log"))
	for _, file := range files {
		info, err := os.Stat(file)
		if err != nil {
			return 0, err
		}
		bytes += info.Size()
	}
	return bytes, err
}

// settle waits until the replica that was left is gone, and everything is on the disk.
func (m *mover) settle(ctx context.Context) error {
	return errors.Join(m.cluster.awaitFolders(ctx, m.topic, 1), m.cluster.sync())
}
