//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sys/unix"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
)

// heavy is work that live traffic should not notice. It is started and stopped for each run.
type heavy struct {
	// start makes a backlog of about so many bytes, if the work uses one up, and sets the work off.
	start    func(ctx context.Context, backlog int64) error
	progress func(ctx context.Context) (progress, error)
	stop     func(ctx context.Context) error
}

// progress is how far heavy work has come since its start.
type progress struct {
	bytes int64
	over  bool
}

// replayScene holds the consumers together at a rate; 0 is full speed.
func replayScene(bytesPerSecond float64) scene {
	store := storeIs{aside: true, partitions: tierPartitions}
	return func(b *bench, ctx context.Context, measure measureBeside) (report.Result, error) {
		return b.onTier(ctx, store, func(t *tier) (report.Result, error) {
			fetch := t.cold
			fetch.BytesPerSecond = bytesPerSecond
			return b.besideConsumers(t.running, fetch, "", measure)
		})
	}
}

func (b *bench) catchUpScene(ctx context.Context, measure measureBeside) (report.Result, error) {
	const readers = 8
	r, err := b.broker(ctx, firnOS)
	if err != nil {
		return report.Result{}, err
	}
	topic, err := b.topic(ctx, r, readers, nil)
	if err != nil {
		return report.Result{}, err
	}
	fetch, err := b.pileUp(ctx, r, topic, readers, 2*b.options.effort.historyBytes)
	if err != nil {
		return report.Result{}, err
	}
	return b.besideConsumers(r, fetch, r.logDir(), measure)
}

// pileUp puts about so many bytes into a topic and on the disk, and returns how to read them.
func (b *bench) pileUp(
	ctx context.Context, r *running, topic string, partitions int, bytes int64,
) (replay.Fetch, error) {
	batch, err := b.events.Encode(largeShape(), time.Now().UnixMilli(), 1)
	if err != nil {
		return replay.Fetch{}, err
	}
	batches := bytes / int64(partitions*len(batch.Data))
	return replay.Fetch{
		Address: r.Address, Topic: topic, Consumers: partitions, Batch: batch, Batches: batches, MaxBytes: 1 << 20,
		Patient: true,
	}, errors.Join(r.fill(ctx, topic, partitions, batch, batches), r.sync())
}

// besideConsumers has consumers read in a circle. Each run goes on where the last one ended, since what that has read
// may be in a cache. uncached is that of an assistance.
func (b *bench) besideConsumers(
	r *running, fetch replay.Fetch, uncached string, measure measureBeside,
) (report.Result, error) {
	var consumers *assistant
	var read int64
	result, err := measure(r, heavy{
		start: func(ctx context.Context, _ int64) (err error) {
			for partition := 0; uncached != "" && partition < fetch.Consumers; partition++ {
				if err := evict(uncached, fetch.Topic, partition); err != nil {
					return err
				}
			}
			fetch.First = (fetch.First + read/int64(fetch.Consumers*len(fetch.Batch.Data))) % fetch.Batches
			if consumers, err = b.assist(ctx, aside(), assistance{Fetch: &fetch, Uncached: uncached}); err != nil {
				return err
			}
			const runUp = 200 * time.Millisecond // to full speed, and through what the broker had read ahead
			return pause(ctx, runUp)
		},
		progress: func(context.Context) (_ progress, err error) {
			read, err = consumers.progress()
			return progress{bytes: read}, err
		},
		stop: func(context.Context) error { return consumers.stop() },
	})
	return result, errors.Join(err, consumers.stop())
}

// evict takes a partition's records out of the page cache.
func evict(logDir, topic string, partition int) error {
	files, err := filepath.Glob(filepath.Join(logDir, topic+"-"+strconv.Itoa(partition), "*.log"))
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("%s-%d has no segments", topic, partition)
	}
	for _, name := range files {
		err = errors.Join(err, evictFile(name))
	}
	return err
}

// evictFile goes piece by piece, since a kernel without preemption may keep the processor for a whole call.
func evictFile(name string) error {
	const piece = 2 << 20 // the largest page of the cache, which goes whole or not at all
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	size, err := file.Seek(0, io.SeekEnd)
	for position := int64(0); err == nil && position < size; position += piece {
		err = unix.Fadvise(int(file.Fd()), position, piece, unix.FADV_DONTNEED)
	}
	return err
}

func (b *bench) cleaningScene(ctx context.Context, measure measureBeside) (report.Result, error) {
	r, err := b.broker(ctx, firnOS)
	if err != nil {
		return report.Result{}, err
	}
	if err := r.soon(ctx); err != nil {
		return report.Result{}, err
	}
	var d dirtyLog
	return measure(r, heavy{
		start: func(ctx context.Context, backlog int64) (err error) {
			if d, err = b.soil(ctx, r, backlog); err != nil {
				return err
			}
			return r.alter(ctx, d.topic, kadm.SetConfig, map[string]string{"cleanup.policy": "compact"})
		},
		progress: func(ctx context.Context) (p progress, err error) {
			var status view.TopicCompaction
			err = r.get(ctx, view.PathCompaction+"/"+d.topic, &status)
			for _, partition := range status.Partitions {
				p = progress{bytes: partition.BytesRead, over: !partition.Running}
			}
			return p, err
		},
		stop: func(ctx context.Context) error { return r.drop(ctx, d.topic) },
	})
}

func (b *bench) scrubScene(ctx context.Context, measure measureBeside) (report.Result, error) {
	const segmentBytes = 16 << 20 // progress is seen segment by segment
	r, err := b.broker(ctx, firnOS)
	if err != nil {
		return report.Result{}, err
	}
	var topic string
	var status view.Scrub
	return measure(r, heavy{
		start: func(ctx context.Context, backlog int64) (err error) {
			if topic, err = b.topic(ctx, r, 1, map[string]string{"segment.bytes": strconv.Itoa(segmentBytes)}); err != nil {
				return err
			}
			if _, err := b.pileUp(ctx, r, topic, 1, backlog); err != nil {
				return err
			}
			return errors.Join(evict(r.logDir(), topic, 0), r.call(ctx, http.MethodPost, view.PathScrub, &status))
		},
		progress: func(ctx context.Context) (p progress, err error) {
			err = r.get(ctx, view.PathScrub, &status)
			for _, broker := range status.Brokers {
				p = progress{bytes: broker.CheckedBytes, over: !broker.Running}
			}
			return p, err
		},
		stop: func(ctx context.Context) error { return r.drop(ctx, topic) },
	})
}

func uploadScene(pack bool) scene {
	return func(b *bench, ctx context.Context, measure measureBeside) (report.Result, error) {
		return b.besideUploads(ctx, measure, pack)
	}
}

func (b *bench) besideUploads(ctx context.Context, measure measureBeside, pack bool) (report.Result, error) {
	const segmentBytes = 16 << 20 // progress is seen segment by segment
	return b.onTier(ctx, storeIs{aside: true}, func(t *tier) (report.Result, error) {
		var topic string
		return measure(t.running, heavy{
			start: func(ctx context.Context, backlog int64) (err error) {
				topic, err = b.packedTopic(ctx, t, tierPartitions, pack, map[string]string{
					"segment.bytes": strconv.Itoa(segmentBytes), "remote.storage.enable": "false",
				})
				if err != nil {
					return err
				}
				if pack {
					_, err = b.fillVaried(ctx, t, topic, tierPartitions, record.None, backlog)
				} else {
					_, err = b.pileUp(ctx, t.running, topic, tierPartitions, backlog)
				}
				if err != nil {
					return err
				}
				return t.alter(ctx, topic, kadm.SetConfig, map[string]string{"remote.storage.enable": "true"})
			},
			progress: func(ctx context.Context) (progress, error) {
				partitions, err := t.await(ctx, topic, tierPartitions, func(view.TierPartition) bool { return true })
				p := progress{over: true}
				for _, partition := range partitions {
					p = progress{bytes: p.bytes + plainBytes(partition), over: p.over && partition.UploadLagBytes == 0}
				}
				return p, err
			},
			stop: func(ctx context.Context) error { return t.drop(ctx, topic) },
		})
	})
}

func (b *bench) followerScene(ctx context.Context, measure measureBeside) (report.Result, error) {
	const partitions, follower = 4, clusterNodes - 1 // its place in the nodes
	r, err := b.cluster(ctx, firnAuto, nil)
	if err != nil {
		return report.Result{}, err
	}
	for _, node := range r.nodes[1:] { // they stand for other machines
		if err := putAside(node.PID); err != nil {
			return report.Result{}, err
		}
	}
	var missed replay.Fetch
	return measure(r, heavy{
		start: func(ctx context.Context, backlog int64) error {
			topic, err := b.topicOfFirst(ctx, r, partitions)
			if err != nil {
				return err
			}
			if err := r.nodes[follower].Stop(); err != nil {
				return err
			}
			if missed, err = b.pileUp(ctx, r, topic, partitions, backlog); err != nil {
				return err
			}
			err = eventually(ctx, time.Minute, func(ctx context.Context) error {
				p, err := r.copied(ctx, follower-1, missed)
				if err == nil && !p.over {
					err = errors.New("the other follower is behind, too")
				}
				return err
			})
			if err := errors.Join(err, r.sync()); err != nil {
				return err
			}
			node, err := r.startNode(ctx, follower)
			if err != nil {
				return err
			}
			r.nodes[follower] = node
			return putAside(node.PID)
		},
		progress: func(ctx context.Context) (progress, error) { return r.copied(ctx, follower, missed) },
		stop:     func(ctx context.Context) error { return r.drop(ctx, missed.Topic) },
	})
}

// copied is how much of what was piled up a node has, by its place in the nodes.
func (r *running) copied(ctx context.Context, place int, pile replay.Fetch) (progress, error) {
	dirs, err := r.admin.DescribeBrokerLogDirs(ctx, int32(place+1), nil)
	size, batches := int64(len(pile.Batch.Data)), int64(0)
	dirs.EachPartition(func(partition kadm.DescribedLogDirPartition) {
		if partition.Topic == pile.Topic {
			batches += partition.Size / size
		}
	})
	return progress{bytes: batches * size, over: batches >= pile.Batches*int64(pile.Consumers)}, err
}
