package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/internal/settings"
)

// The key that index-lookup searches for, and the number of its records.
const (
	soughtKey     = "order-4711"
	soughtRecords = 10
)

func indexRows() []entry {
	return []entry{{
		Row: report.Row{
			Name: "index-lookup", Section: "Tiered storage", Class: "A", Subject: "index", Base: "scan", Seconds: 400,
			What:    "`firn consume` finds ten of the demo's flights by key in remote segments " + slowStoreIs,
			Metrics: []report.Metric{report.Elapsed}, ByName: true,
		},
		run: func(ctx context.Context, b *bench) (report.Result, error) {
			return b.onTier(ctx, storeIs{slow: true}, func(t *tier) (report.Result, error) {
				topic, err := b.keyedTopic(ctx, t, b.options.effort.historyBytes, tierSegmentBytes)
				if err == nil {
					err = t.alter(ctx, topic, kadm.SetConfig, map[string]string{settings.Index: "key"})
				}
				if err == nil {
					_, err = t.await(ctx, topic, tierPartitions, isIndexed)
				}
				if err != nil {
					return report.Result{}, err
				}
				return b.compare(ctx, comparison{
					subject: b.searchSide(t, topic, "--key="+soughtKey),
					base:    new(b.searchSide(t, topic, "--filter-key=^"+soughtKey+"$")),
				})
			})
		},
	}}
}

func isIndexed(p view.TierPartition) bool {
	return p.Index != nil && p.Index.Reported && p.Index.PendingBytes == 0
}

func (b *bench) searchSide(t *tier, topic, filter string) side {
	return side{run: func(ctx context.Context, _ int64) (int64, report.Values, error) {
		var found bytes.Buffer
		took, err := runTimed(ctx, &found, b.firnCommand("consume", topic, filter, "-f", "json", "-b", t.Address)...)
		if count := bytes.Count(found.Bytes(), []byte("\n")); err == nil && count != soughtRecords {
			err = fmt.Errorf("%s found %d records instead of %d", filter, count, soughtRecords)
		}
		return b.options.effort.historyBytes, report.Values{report.Elapsed: took.Seconds()}, err
	}}
}

// keyedTopic creates a topic with about so many bytes of events in unpacked remote segments. Every record has its own
// key, except for soughtRecords that are spread evenly.
func (b *bench) keyedTopic(ctx context.Context, t *tier, size, segmentBytes int64) (string, error) {
	topic, err := b.packedTopic(ctx, t, tierPartitions, false, map[string]string{
		"remote.storage.enable": "true", "local.retention.ms": "1", settings.RemoteRollMs: "5000",
		"segment.bytes": fmt.Sprint(segmentBytes),
	})
	if err != nil {
		return "", err
	}
	producer, err := kgo.NewClient(kgo.SeedBrokers(t.Address), kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchMaxBytes(128<<10), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return "", err
	}
	defer producer.Close()
	failed := kgo.AbortingFirstErrPromise(producer)
	for n, written, sought := 0, int64(0), int64(0); written < size; n++ {
		r := &kgo.Record{Key: strconv.AppendInt([]byte("key-"), int64(n), 10), Value: b.events.Events[n%len(b.events.Events)]}
		if sought < soughtRecords && written >= sought*size/soughtRecords {
			r.Key, sought = []byte(soughtKey), sought+1
		}
		written += int64(len(r.Key) + len(r.Value))
		producer.Produce(ctx, r, failed.Promise())
	}
	if err := errors.Join(producer.Flush(ctx), failed.Err()); err != nil {
		return "", err
	}
	_, err = t.await(ctx, topic, tierPartitions, func(p view.TierPartition) bool { return p.LocalStart == p.LogEnd })
	return topic, errors.Join(err, t.sync())
}
