package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// decodedNamed is like decoded, but first catches up with the metadata if the request names an unknown topic or
// partition, asks for all topics, or needs this broker to lead a partition that it does not lead. The client may have
// newer metadata from another broker, and many clients give up on an unknown topic. This blocks subsequent requests on
// the connection, whose responses would have to wait for this one anyway.
func decodedNamed[T any, P requestPointer[T]](h *Handlers, handle func(*wire.Request, P) wire.Reply) route {
	return decoded(func(req *wire.Request, request P) wire.Reply {
		asked := named{handlers: h, image: h.options.Metadata.Image()}
		asked.look(request)
		if asked.missing {
			h.catchUp(req.Conn)
		}
		return handle(req, request)
	})
}

// catchUp brings this broker's metadata up to date. If it returns false, the image may be stale.
func (h *Handlers) catchUp(conn *wire.Conn) bool {
	conn.BeforeWait()
	err := h.options.Metadata.CatchUp(conn.Context)
	if err != nil {
		h.options.Logger.Debug("serving request from metadata that may be stale", "err", err)
	}
	return err == nil
}

// named checks whether this broker's metadata contains the topics and partitions that a request names.
type named struct {
	handlers *Handlers
	image    *image.Image
	missing  bool // the request needs fresh metadata, because a lookup failed or it asks for all topics
}

func (n *named) look(request kmsg.Request) {
	switch r := request.(type) {
	case *kmsg.MetadataRequest:
		n.missing = asksForAll(r)              // a request for all topics needs fresh metadata
		creates := n.handlers.createsTopics(r) // auto-creation refreshes the metadata itself
		for i := range r.Topics {
			asked := &r.Topics[i]
			if asked.Topic == nil || !creates || kafka.IsInternalTopic(*asked.Topic) {
				n.topic(asked.Topic, asked.TopicID)
			}
		}
	case *kmsg.DescribeTopicPartitionsRequest:
		n.missing = len(r.Topics) == 0
		for i := range r.Topics {
			n.topic(&r.Topics[i].Topic, kafka.TopicID{})
		}
	case *kmsg.DeleteTopicsRequest:
		for i := range r.Topics {
			n.topic(r.Topics[i].Topic, r.Topics[i].TopicID)
		}
		for i := range r.TopicNames {
			n.topic(&r.TopicNames[i], kafka.TopicID{})
		}
	case *kmsg.CreatePartitionsRequest:
		for i := range r.Topics {
			n.topic(&r.Topics[i].Topic, kafka.TopicID{})
		}
	case *kmsg.DescribeConfigsRequest:
		for i := range r.Resources {
			n.resource(r.Resources[i].ResourceType, &r.Resources[i].ResourceName)
		}
	case *kmsg.AlterConfigsRequest:
		for i := range r.Resources {
			n.resource(r.Resources[i].ResourceType, &r.Resources[i].ResourceName)
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for i := range r.Resources {
			n.resource(r.Resources[i].ResourceType, &r.Resources[i].ResourceName)
		}
	default:
		n.lookForPartitions(request)
	}
}

func (n *named) lookForPartitions(request kmsg.Request) {
	switch r := request.(type) {
	case *kmsg.ListOffsetsRequest:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				n.led(r.Topics[i].Topic, r.Topics[i].Partitions[j].Partition)
			}
		}
	case *kmsg.OffsetForLeaderEpochRequest:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				n.led(r.Topics[i].Topic, r.Topics[i].Partitions[j].Partition)
			}
		}
	case *kmsg.DeleteRecordsRequest:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				n.led(r.Topics[i].Topic, r.Topics[i].Partitions[j].Partition)
			}
		}
	case *kmsg.DescribeProducersRequest:
		for i := range r.Topics {
			for _, partition := range r.Topics[i].Partitions {
				n.led(r.Topics[i].Topic, partition)
			}
		}
	case *kmsg.WriteTxnMarkersRequest:
		for _, marker := range markersOf(r) {
			n.led(marker.TopicPartition.Topic, marker.TopicPartition.Partition)
		}
	default:
		n.lookForGroups(request)
	}
}

// lookForGroups looks up the partitions in group and transaction requests. This broker need not lead them.
func (n *named) lookForGroups(request kmsg.Request) {
	switch r := request.(type) {
	case *kmsg.OffsetCommitRequest:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				n.partition(r.Topics[i].Topic, r.Topics[i].TopicID, r.Topics[i].Partitions[j].Partition)
			}
		}
	case *kmsg.TxnOffsetCommitRequest:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				n.partition(r.Topics[i].Topic, r.Topics[i].TopicID, r.Topics[i].Partitions[j].Partition)
			}
		}
	case *kmsg.OffsetDeleteRequest:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				n.partition(r.Topics[i].Topic, kafka.TopicID{}, r.Topics[i].Partitions[j].Partition)
			}
		}
	case *kmsg.AddPartitionsToTxnRequest:
		for i := range r.Topics {
			for _, partition := range r.Topics[i].Partitions {
				n.partition(r.Topics[i].Topic, kafka.TopicID{}, partition)
			}
		}
		for i := range r.Transactions {
			for j := range r.Transactions[i].Topics {
				for _, partition := range r.Transactions[i].Topics[j].Partitions {
					n.partition(r.Transactions[i].Topics[j].Topic, kafka.TopicID{}, partition)
				}
			}
		}
	}
}

// topic looks up a topic by name or, if name is nil, by id. For an unknown topic it returns a TopicInfo without
// partitions, and sets n.missing unless the name is illegal.
func (n *named) topic(name *string, id kafka.TopicID) image.TopicInfo {
	var topic image.TopicInfo
	var found bool
	if name == nil {
		topic, found = n.image.TopicInfoByID(id)
	} else if topic, found = n.image.TopicInfo(*name); !found {
		found = image.CheckTopicName(*name) != nil // an illegal name cannot exist on any broker
	}
	n.missing = n.missing || !found
	return topic
}

func (n *named) resource(kind kmsg.ConfigResourceType, name *string) {
	if command.ResourceType(kind) == command.ResourceTopic {
		n.topic(name, kafka.TopicID{})
	}
}

// partition sets n.missing if a partition is unknown. It looks up the topic by id or, if id is zero, by name.
func (n *named) partition(topic string, id kafka.TopicID, partition int32) {
	name := &topic
	if !id.IsZero() {
		name = nil
	}
	if found := n.topic(name, id); found.PartitionCount > 0 {
		n.missing = n.missing || partition >= found.PartitionCount
	}
}

// led sets n.missing if a partition is unknown or not led by this broker, unless its topic name or index is illegal.
func (n *named) led(topic string, partition int32) {
	p, err := n.handlers.partition(topic, partition)
	if err == nil {
		err = p.CheckLeader(kafka.NoLeaderEpoch)
	}
	switch kafka.CodeOf(err) {
	case kafka.UnknownTopicOrPartition, kafka.NotLeaderOrFollower:
		n.missing = n.missing || partition >= 0 && image.CheckTopicName(topic) == nil
	}
}
