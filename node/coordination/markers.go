package coordination

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// markerTimeout limits the wait for a transaction marker to be replicated. After a timeout, the marker is written
	// again.
	markerTimeout = 30 * time.Second
	// sendTimeout limits the wait for another broker. A broker that is unresponsive for this long is soon fenced, and
	// its partitions get new leaders.
	sendTimeout = 10 * time.Second
	// metadataTimeout bounds the wait for the newest metadata.
	metadataTimeout = 5 * time.Second
)

// markersVersion is the version of the WriteTxnMarkers requests that brokers send: the first with the
// TransactionVersion field.
const markersVersion = 2

// markers writes transaction markers to partitions, locally or through their remote leaders. It implements txn.Markers.
type markers struct {
	broker     kafka.BrokerID // this broker
	metadata   Metadata
	saved      SavedOffsets // stores the outcomes for deleted topics
	partitions markedPartitions
	leaders    *leaders
}

// markedPartitions writes transaction markers to the partitions that this broker leads. replica.Manager implements it.
type markedPartitions interface {
	WriteMarkers(ctx context.Context, markers []replica.Marker, timeout time.Duration) []error
}

// Write implements txn.Markers.
func (m markers) Write(ctx context.Context, list []txn.Marker) []error {
	errs, topics := make([]error, len(list)), make([]kafka.TopicID, len(list))
	byLeader := map[kafka.BrokerID][]int{}
	img := m.metadata.Image()
	for i := range list {
		tp := list[i].Partition
		partition, exists := img.Partition(tp)
		if !exists {
			errs[i] = kafka.UnknownTopicOrPartition
			continue
		}
		topic, _ := img.TopicInfo(tp.Topic)
		topics[i] = topic.ID
		if partition.Leader == kafka.NoBroker {
			errs[i] = fmt.Errorf("%s: %w", tp, kafka.LeaderNotAvailable)
			continue
		}
		byLeader[partition.Leader] = append(byLeader[partition.Leader], i)
	}
	var sending sync.WaitGroup
	for leader, indexes := range byLeader {
		if leader != m.broker {
			sending.Go(func() { m.send(ctx, leader, list, indexes, errs) })
		}
	}
	if indexes := byLeader[m.broker]; len(indexes) > 0 {
		m.writeHere(ctx, list, indexes, errs)
	}
	sending.Wait()
	m.confirmGone(ctx, list, topics, errs)
	m.saveOutcomes(ctx, list, errs)
	return errs
}

// takesRecordTime reports whether a marker takes the timestamp of its producer's records, so that imported history
// expires by its own time. Other applications may rely on markers to keep old records, as they do in Kafka.
func takesRecordTime(marker *txn.Marker) bool {
	return marker.Imported && !kafka.IsInternalTopic(marker.Partition.Topic)
}

// writeHere writes the markers at the given indexes to local partitions.
func (m markers) writeHere(ctx context.Context, list []txn.Marker, indexes []int, errs []error) {
	converted := make([]replica.Marker, len(indexes))
	for n, i := range indexes {
		marker := &list[i]
		converted[n] = replica.Marker{
			TopicPartition: marker.Partition,
			ProducerID:     marker.Producer.ID, ProducerEpoch: marker.Producer.Epoch,
			Type: marker.Type, CoordinatorEpoch: int32(marker.CoordinatorEpoch),
			TransactionVersion: int8(marker.Version), RecordTime: takesRecordTime(marker),
		}
	}
	for n, err := range m.partitions.WriteMarkers(ctx, converted, markerTimeout) {
		errs[indexes[n]] = err
	}
}

// send sends the markers at the given indexes to their leader.
func (m markers) send(ctx context.Context, leader kafka.BrokerID, list []txn.Marker, indexes []int, errs []error) {
	request := kmsg.NewPtrWriteTxnMarkersRequest()
	request.SetVersion(markersVersion)
	partitions := make([]kafka.TopicPartition, len(indexes))
	for n, i := range indexes {
		partitions[n] = list[i].Partition
		marker := kmsg.NewWriteTxnMarkersRequestMarker()
		marker.ProducerID, marker.ProducerEpoch = list[i].Producer.ID, list[i].Producer.Epoch
		marker.Committed = list[i].Type == record.Commit
		marker.CoordinatorEpoch, marker.TransactionVersion = int32(list[i].CoordinatorEpoch), int8(list[i].Version)
		if takesRecordTime(&list[i]) {
			wire.SetRecordTime(&marker.UnknownTags)
		}
		topic := kmsg.NewWriteTxnMarkersRequestMarkerTopic()
		topic.Topic, topic.Partitions = list[i].Partition.Topic, []int32{list[i].Partition.Partition}
		marker.Topics = append(marker.Topics, topic)
		request.Markers = append(request.Markers, marker)
	}
	response, err := m.leaders.send(ctx, leader, partitions, request)
	if err == nil {
		err = readMarked(response.(*kmsg.WriteTxnMarkersResponse), indexes, errs)
	}
	if err != nil {
		for _, i := range indexes {
			errs[i] = err
		}
	}
}

// readMarked stores the error of the nth marker in a WriteTxnMarkers response in errs[indexes[n]]. It fails unless the
// response has one marker per index, each with exactly one partition.
func readMarked(response *kmsg.WriteTxnMarkersResponse, indexes []int, errs []error) error {
	if len(response.Markers) != len(indexes) {
		return fmt.Errorf("received responses for %d markers, expected %d", len(response.Markers), len(indexes))
	}
	for n, i := range indexes {
		topics := response.Markers[n].Topics
		if len(topics) != 1 || len(topics[0].Partitions) != 1 {
			return errors.New("the response to a marker does not have exactly one partition")
		}
		if code := kafka.Errno(topics[0].Partitions[0].ErrorCode); code != kafka.None {
			errs[i] = code
		}
	}
	return nil
}

// confirmGone rechecks each UNKNOWN_TOPIC_OR_PARTITION in errs against the newest metadata. It substitutes a retriable
// error if the partition may exist, or if a commit must wait for the deleted partition's final upload. A broker may not
// know a new partition yet, and skipping its marker would block read_committed consumers forever. topics holds each
// marker's topic id, or zero if unknown.
func (m markers) confirmGone(ctx context.Context, list []txn.Marker, topics []kafka.TopicID, errs []error) {
	var newest error
	asked := false
	for i, err := range errs {
		if kafka.CodeOf(err) != kafka.UnknownTopicOrPartition {
			continue
		}
		if !asked {
			asked, newest = true, m.awaitNewest(ctx)
		}
		switch {
		case newest != nil:
			errs[i] = fmt.Errorf("check whether %s exists: %s: %w", list[i].Partition, newest.Error(),
				kafka.CoordinatorNotAvailable)
		case m.exists(list[i].Partition, topics[i]):
			errs[i] = fmt.Errorf("%s is not known to all brokers yet: %w", list[i].Partition, kafka.NotLeaderOrFollower)
		case list[i].Type == record.Commit && awaitsLastUpload(m.metadata.Image(), &list[i]):
			errs[i] = fmt.Errorf("the last records of the deleted partition %s are not uploaded yet: %w", list[i].Partition,
				kafka.LeaderNotAvailable)
		}
	}
}

func (m markers) awaitNewest(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	return m.metadata.WaitReady(ctx)
}

// exists reports whether a partition exists. If the topic id is not zero, it must match.
func (m markers) exists(tp kafka.TopicPartition, topic kafka.TopicID) bool {
	img := m.metadata.Image()
	if topic.IsZero() {
		_, exists := img.Partition(tp)
		return exists
	}
	_, exists := img.PartitionByID(kafka.TopicIDPartition{ID: topic, Partition: tp.Partition})
	return exists
}
