package coordination

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// orphanScanInterval is the time between scans for hanging transactions and lost markers. Coordinators are queried
	// only about transactions that are open in two consecutive scans, and most finish sooner.
	orphanScanInterval = 5 * time.Second
	// orphanQueryInterval is the time between coordinator queries about the same open transaction. Each query makes the
	// coordinators scan all their transactional ids.
	orphanQueryInterval = time.Minute
)

// EndOrphans ends hanging transactions in this broker's partitions, until ctx ends. They would block read_committed
// consumers forever (KAFKA-20716). It scans periodically, not only after a partition's election, because a loss of
// records in __transaction_state can also leave a transaction hanging.
func (c *Coordinators) EndOrphans(ctx context.Context) error {
	var due map[replica.OpenTransaction]time.Time // when to query each transaction of the last scan
	for {
		if retry.Sleep(ctx, orphanScanInterval) != nil {
			return nil
		}
		now, before := time.Now(), due
		due = map[replica.OpenTransaction]time.Time{}
		suspects := map[replica.OpenTransaction]bool{}
		for _, open := range c.options.Replicas.OpenTransactions() {
			at, seen := before[open]
			due[open] = at
			if seen && !at.After(now) {
				suspects[open] = true
			}
		}
		// Without partition verification, a coordinator may learn of a transaction only after its first write.
		if len(suspects) == 0 || !c.options.Verifies() {
			continue
		}
		findings, err := c.inquire(ctx, suspects)
		if err != nil {
			c.options.Logger.Debug("failed to query the coordinators about open transactions", "err", err)
			continue
		}
		c.endOrphans(ctx, suspects, findings)
		for open := range suspects {
			due[open] = now.Add(orphanQueryInterval)
		}
	}
}

// inquire asks all transaction coordinators for the state of the suspects' producers. It first waits for the newest
// metadata, because a former coordinator would not know about recent transactions.
func (c *Coordinators) inquire(ctx context.Context, suspects map[replica.OpenTransaction]bool) (txn.Findings, error) {
	var asked inquiry
	for open := range suspects {
		asked.producers = append(asked.producers, open.ProducerID)
	}
	return c.inquireExcept(ctx, asked, skipNone)
}

// inquiry is a question to the transaction coordinators. Its fields are the arguments of txn.Coordinator.Inquire.
type inquiry struct {
	producers []int64
	deleted   kafka.TopicPartition
}

func skipNone(*image.Image, *image.Partition) bool { return false }

// inquireExcept is like inquire, but leaves out the partitions of __transaction_state that skip selects.
func (c *Coordinators) inquireExcept(
	ctx context.Context, asked inquiry, skip func(*image.Image, *image.Partition) bool,
) (txn.Findings, error) {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	if err := c.options.Metadata.WaitReady(ctx); err != nil {
		return nil, err
	}
	img, byLeader := c.options.Metadata.Image(), map[kafka.BrokerID]txn.Journals{}
	if topic, exists := img.Topic(kafka.TransactionStateTopic); exists {
		for i, p := range topic.Partitions {
			if skip(img, p) {
				continue
			}
			if byLeader[p.Leader] == nil {
				byLeader[p.Leader] = txn.Journals{}
			}
			byLeader[p.Leader][int32(i)] = p.Epoch
		}
	}
	if byLeader[kafka.NoBroker] != nil {
		return nil, fmt.Errorf("%s: %w", kafka.TransactionStateTopic, kafka.LeaderNotAvailable)
	}
	findings := txn.Findings{}
	for leader, journals := range byLeader {
		records, err := c.inquireOf(ctx, leader, journals, asked)
		if err == nil {
			err = findings.Add(records)
		}
		if err != nil {
			return nil, fmt.Errorf("broker %d: %w", leader, err)
		}
	}
	return findings, nil
}

func (c *Coordinators) inquireOf(
	ctx context.Context, broker kafka.BrokerID, journals txn.Journals, asked inquiry,
) ([][]byte, error) {
	if broker == c.options.BrokerID {
		return c.Transactions.Inquire(ctx, journals, asked.producers, asked.deleted)
	}
	response, err := c.options.Peers.Send(ctx, broker, wire.NewInquiry(journals, asked.producers, asked.deleted))
	if err != nil {
		return nil, err
	}
	return wire.InquiredRecords(response.(*kmsg.ListTransactionsResponse))
}

// endOrphans writes markers for the transactions in suspects that are still open and that, according to findings, no
// coordinator will complete.
func (c *Coordinators) endOrphans(
	ctx context.Context, suspects map[replica.OpenTransaction]bool, findings txn.Findings,
) {
	var markers []replica.Marker
	for _, open := range c.options.Replicas.OpenTransactions() {
		end, orphan := findings.Orphan(txn.Producer{ID: open.ProducerID, Epoch: open.ProducerEpoch}, open.TopicPartition)
		if !suspects[open] || !orphan {
			continue
		}
		c.options.Logger.Warn("partition leader is completing a hanging transaction that no coordinator owns",
			"partition", open.TopicPartition.String(), "producer", open.ProducerID, "from", open.FirstOffset,
			"committed", end == record.Commit)
		markers = append(markers, replica.Marker{
			TopicPartition: open.TopicPartition, ProducerID: open.ProducerID, ProducerEpoch: open.ProducerEpoch,
			Type: end, CoordinatorEpoch: max(0, open.CoordinatorEpoch),
		})
	}
	c.options.Replicas.WriteMarkers(ctx, markers, markerTimeout) // failures are retried by a later scan
}
