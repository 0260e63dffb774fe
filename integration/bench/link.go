//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os/exec"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
)

// firnLinked copies another broker through a link. It runs on the client's core, like a consumer.
const firnLinked brokerKind = "firn-linked"

func linkRows() (entries []entry) {
	type rowOf func(*bench, context.Context, *running) (report.Result, error)
	add := func(r report.Row, source brokerKind, goal report.Goal, run rowOf) {
		r.Section, r.Class, r.ByName, r.Goals = "Cluster links", "A", true, []report.Goal{goal}
		if source == apacheKafka {
			r.Name, r.What = r.Name+"-kafka", r.What+". The source is Apache Kafka"
		} else {
			r.What += ". The source is firn"
		}
		entries = append(entries, entry{Row: r, run: func(ctx context.Context, b *bench) (report.Result, error) {
			b.stopAll()
			defer b.stopAll()
			broker, err := b.broker(ctx, source)
			if err != nil {
				return report.Result{}, err
			}
			return run(b, ctx, broker)
		}})
	}
	for _, source := range []brokerKind{firnOS, apacheKafka} {
		add(report.Row{
			Name: "link-copy", Subject: "link", Base: "firn consume", Metrics: []report.Metric{report.Rate}, Seconds: 120,
			What: "Four partitions of 1 KiB records, from `firn link create` until the last record can be read, compared " +
				"with `firn consume` discarding its output on the same core",
		}, source, report.Goal{Metric: report.Rate, Value: 0.8}, (*bench).linkCopyRow)
	}
	for _, c := range []struct {
		name, while string
		goal        float64
		run         rowOf
	}{
		{"link-source-following", "follows them", 1.2, (*bench).linkFollowingRow},
		{"link-source-copying", "copies another topic at full speed", 1.5, (*bench).linkCopyingRow},
	} {
		add(report.Row{
			Name: c.name, Subject: "with", Base: "without", Seconds: 280,
			What:    "16 KiB requests at 10 MB/s with acks=1 to the source, while a link " + c.while,
			Metrics: append(latencyMetrics(), report.HeavyRate, report.HeavyBusy, report.FloorP50, report.FloorP99),
		}, firnOS, report.Goal{Metric: report.P99, AtMost: true, Value: c.goal, Floor: report.FloorP99}, c.run)
	}
	add(report.Row{
		Name: "link-idle", Subject: "link", Metrics: []report.Metric{report.IdleCPU}, Seconds: 120,
		What: "CPU time over 20 s of a node with 10,000 linked partitions that have one record each and receive no more",
	}, firnOS, report.Goal{Metric: report.IdleCPU, Absolute: true, AtMost: true, Value: 2}, (*bench).linkIdleRow)
	return entries
}

// startLinked starts firnLinked on an empty directory. If it is idle, the client goes first.
func (b *bench) startLinked(ctx context.Context, idle bool) (*running, error) {
	return b.shared(firnLinked, func(dir string) (*running, error) {
		node := b.firn(firnOS, dir, []string{"firn.log.flush.policy=os"})
		node.CPU, node.Idle = launch.AnyCPU, idle
		started, err := node.Start(ctx)
		if err != nil {
			return nil, err
		}
		return connect(firnLinked, started)
	})
}

// runFirn runs a command against a broker and discards its output.
func (b *bench) runFirn(ctx context.Context, r *running, args ...string) error {
	var messages strings.Builder
	cmd := exec.CommandContext(ctx, b.options.firn, append(args, "-b", r.Address)...)
	cmd.Stderr = &messages
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("firn %s: %w: %s", args[0], err, &messages)
	}
	return nil
}

// link creates a link for one topic, or all if that is "", and waits until the target has so many records.
func (b *bench) link(ctx context.Context, source, target *running, topic string, records int64) error {
	err := b.runFirn(ctx, target, "link", "create", "old", "--from", source.Address, "--topics", cmp.Or(topic, ".*"))
	if err != nil {
		return err
	}
	return eventually(ctx, 5*time.Minute, func(ctx context.Context) error {
		copied, err := target.records(ctx)
		if err == nil && copied < records {
			err = fmt.Errorf("the link has copied %d of %d records", copied, records)
		}
		return err
	})
}

// records sums the end offsets of a single node. It bypasses the client's metadata cache and retries, which would add
// their delays to a measurement.
func (r *running) records(ctx context.Context) (sum int64, err error) {
	broker, request := r.client.SeedBrokers()[0], kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = -2 // a consumer gets a linked partition's end only once the copy has caught up
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
	if err != nil {
		return 0, err
	}
	for _, topic := range metadata.Topics {
		listed := kmsg.ListOffsetsRequestTopic{Topic: *topic.Topic}
		for _, p := range topic.Partitions {
			listed.Partitions = append(listed.Partitions,
				kmsg.ListOffsetsRequestTopicPartition{Partition: p.Partition, CurrentLeaderEpoch: -1, Timestamp: -1})
		}
		if !topic.IsInternal {
			request.Topics = append(request.Topics, listed)
		}
	}
	ends, err := request.RequestWith(ctx, broker)
	if err != nil {
		return 0, err
	}
	for _, topic := range ends.Topics {
		for _, p := range topic.Partitions {
			sum += max(p.Offset, 0)
		}
	}
	return sum, nil
}

// linkPartitions and linkRecordBytes describe the topics that the rows copy.
const linkPartitions, linkRecordBytes = 4, 1 << 10

func (b *bench) linkCopyRow(ctx context.Context, source *running) (report.Result, error) {
	topic, err := b.topic(ctx, source, linkPartitions, nil)
	if err != nil {
		return report.Result{}, err
	}
	pile, err := b.pileUp(ctx, source, topic, linkPartitions, b.options.effort.mostPerRun)
	if err != nil {
		return report.Result{}, err
	}
	records := linkPartitions * pile.Batches * pile.Batch.Records
	timed := func(work func(context.Context) error) *side {
		return &side{run: func(ctx context.Context, _ int64) (int64, report.Values, error) {
			began, bytes := time.Now(), records*linkRecordBytes
			err := work(ctx)
			return bytes, report.Values{report.Rate: float64(bytes) / 1e6 / time.Since(began).Seconds()}, err
		}}
	}
	var target *running
	consume := timed(func(ctx context.Context) error { return b.runFirn(ctx, source, "consume", topic) })
	link := timed(func(ctx context.Context) error { return b.link(ctx, source, target, topic, records) })
	link.before = func(ctx context.Context) (err error) {
		target, err = b.startLinked(ctx, false)
		return err
	}
	link.after = func(context.Context) error {
		b.remove(firnLinked)
		return source.sync()
	}
	return b.compare(ctx, comparison{subject: *link, base: consume, steady: report.Rate})
}

// linkWork is a new link for each run. start creates it, and returns the number of records at which its work is over.
func (b *bench) linkWork(start func(ctx context.Context, target *running, backlog int64) (int64, error)) heavy {
	var target *running
	var end int64
	return heavy{
		start: func(ctx context.Context, backlog int64) (err error) {
			if target, err = b.startLinked(ctx, true); err == nil {
				end, err = start(ctx, target, backlog)
			}
			return err
		},
		progress: func(ctx context.Context) (progress, error) {
			copied, err := target.records(ctx)
			return progress{bytes: copied * linkRecordBytes, over: copied >= end}, err
		},
		stop: func(context.Context) error {
			b.remove(firnLinked)
			return nil
		},
	}
}

func (b *bench) linkFollowingRow(ctx context.Context, source *running) (report.Result, error) {
	return b.besideRow(ctx, source, b.linkWork(func(ctx context.Context, target *running, _ int64) (int64, error) {
		records, err := source.records(ctx)
		return math.MaxInt64, errors.Join(err, b.link(ctx, source, target, "", records), target.sync())
	}))
}

func (b *bench) linkCopyingRow(ctx context.Context, source *running) (report.Result, error) {
	topic, err := b.topic(ctx, source, linkPartitions, nil)
	if err != nil {
		return report.Result{}, err
	}
	var piled, records int64
	return b.besideRow(ctx, source, b.linkWork(func(ctx context.Context, target *running, backlog int64) (int64, error) {
		if backlog > piled {
			pile, err := b.pileUp(ctx, source, topic, linkPartitions, backlog-piled)
			if err != nil {
				return 0, err
			}
			piled, records = backlog, records+linkPartitions*pile.Batches*pile.Batch.Records
		}
		return records, b.link(ctx, source, target, topic, 1)
	}))
}

func (b *bench) linkIdleRow(ctx context.Context, source *running) (result report.Result, err error) {
	const partitions = 10_000
	one, err := b.oneRecord()
	for made := 0; made < partitions && err == nil; made += partitionsOfTopic {
		var topic string
		if topic, err = b.topic(ctx, source, partitionsOfTopic, nil); err == nil {
			err = replay.ProduceAll(ctx, source.Address, []string{topic}, partitionsOfTopic, one.Data)
		}
	}
	if err != nil {
		return result, err
	}
	target, err := b.startLinked(ctx, false)
	if err == nil {
		err = b.link(ctx, source, target, "", partitions)
	}
	if err != nil {
		return result, err
	}
	idle, err := b.once(ctx, &side{run: func(ctx context.Context, _ int64) (int64, report.Values, error) {
		values, err := b.idleFor(ctx, target, 20*time.Second)
		return 0, values, err
	}})
	return report.Result{Blocks: []report.Block{{Subject: []report.Values{idle.values}}}}, err
}
