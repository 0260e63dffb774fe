package api

import "github.com/firnlog/firn/internal/kafka"

// The transaction.version that a request's API version implies. Version 2 (KIP-890) has an epoch for each
// transaction, and adds partitions implicitly.
const (
	classicTransactions int16 = 0
	bumpingTransactions int16 = 2
)

// The first API versions that support PRODUCER_FENCED. producerFencedFrom applies to AddPartitionsToTxn,
// AddOffsetsToTxn and EndTxn. Older clients get INVALID_PRODUCER_EPOCH, which is also fatal for them.
const (
	producerFencedFrom               = 2
	initProducerIDProducerFencedFrom = 4
)

// txnCode returns the Kafka error code for err. In versions below knownFrom, PRODUCER_FENCED becomes
// INVALID_PRODUCER_EPOCH.
func txnCode(err error, version int16, knownFrom int16) int16 {
	code := kafka.CodeOf(err)
	if code == kafka.ProducerFenced && version < knownFrom {
		code = kafka.InvalidProducerEpoch
	}
	return int16(code)
}
