package registration

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

// offlineReportLife is how long a broker's report of an offline log stays valid. The broker repeats the report twice a
// second while the partition has no leader.
const offlineReportLife = 5 * time.Second

type replica struct {
	partition kafka.TopicIDPartition
	broker    kafka.BrokerID
}

type offlineReport struct {
	brokerEpoch int64
	at          time.Time
}

// noteOffline records that a broker's logs of the given partitions are offline. Newly reported partitions are
// re-examined, because an unclean election may now be possible.
func (r *Registrar) noteOffline(broker kafka.BrokerID, epoch int64, partitions []kafka.TopicIDPartition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, tp := range partitions {
		key := replica{tp, broker}
		if before := r.offline[key]; before.brokerEpoch != epoch || time.Since(before.at) >= offlineReportLife {
			r.unsettled.name(tp)
		}
		r.offline[key] = offlineReport{brokerEpoch: epoch, at: time.Now()}
	}
}

// offlineLogs returns the replicas whose logs are currently reported as offline. It deletes reports that have expired
// or belong to an outdated broker epoch.
func (r *Registrar) offlineLogs(img *image.Image) controller.OfflineLogs {
	r.mu.Lock()
	defer r.mu.Unlock()
	logs := controller.OfflineLogs{}
	for key, report := range r.offline {
		broker, known := img.Broker(key.broker)
		if known && broker.Epoch == report.brokerEpoch && time.Since(report.at) < offlineReportLife {
			logs[key.partition] = append(logs[key.partition], key.broker)
		} else {
			delete(r.offline, key)
		}
	}
	return logs
}

func (r *Registrar) serveOffline(context.Context, kafka.BrokerID, []byte) ([]byte, error) {
	logs := r.offlineLogs(r.options.Metadata.Image())
	response := binary.AppendUvarint(nil, uint64(len(logs)))
	for tp, brokers := range logs {
		response = command.AppendBrokers(command.AppendPartition(response, tp), brokers)
	}
	return response, nil
}

// OfflineLogs asks the controller which replicas of partitions without a leader have an offline log.
func OfflineLogs(ctx context.Context, quorum Quorum) (controller.OfflineLogs, error) {
	response, err := quorum.Ask(ctx, rpc.OfflineLogs, nil)
	if err != nil {
		return nil, fmt.Errorf("request the offline logs from the controller: %w", err)
	}
	const minBytes = 16 + 2 // the smallest encoded entry: a topic id, a partition and an empty broker list
	c, logs := command.NewCursor(response), controller.OfflineLogs{}
	for range c.Count(minBytes) {
		tp := c.Partition()
		logs[tp] = c.Brokers()
	}
	return logs, c.Finish()
}
