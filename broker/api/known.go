package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// decodeNamed is decode for a request that names topics. A client may have heard of a topic from another broker before
// this one has, and many clients give up when they are told that it does not exist. So if the request names something
// that is not here, this broker first hears all the news there is. The requests behind it wait, too: their answers come
// after this one's anyway.
func decodeNamed[T kmsg.Request](h *Handlers, req *wire.Request, into T) (T, error) {
	request, err := decode(req, into)
	if err == nil {
		asked := named{handlers: h, image: h.options.Metadata.Image()}
		if asked.look(request); asked.missing {
			h.catchUp(req.Conn)
		}
	}
	return request, err
}

// catchUp has this broker hear what others know already. Where that is not possible, what it knows has to do.
func (h *Handlers) catchUp(conn *wire.Conn) {
	conn.BeforeWait()
	if err := h.options.Metadata.CatchUp(conn.Context); err != nil {
		h.options.Logger.Debug("serving request from metadata that may be stale", "err", err)
	}
}

// named looks up what a request names.
type named struct {
	handlers *Handlers
	image    *image.Image
	missing  bool // something is not here
}

func (n *named) look(request kmsg.Request) {
	switch r := request.(type) {
	case *kmsg.MetadataRequest:
		n.missing = asksForAll(r)              // something new may be
		creates := n.handlers.createsTopics(r) // which catches up, too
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

// lookForGroups looks up what groups and transactions are about. Their coordinator need not lead it.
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

// topic looks for a topic by its name or, if that is nil, by its id. One that is not here has no partitions.
func (n *named) topic(name *string, id kafka.TopicID) image.TopicInfo {
	var topic image.TopicInfo
	var found bool
	if name == nil {
		topic, found = n.image.TopicInfoByID(id)
	} else if topic, found = n.image.TopicInfo(*name); !found {
		found = image.CheckTopicName(*name) != nil // nowhere can there be one
	}
	n.missing = n.missing || !found
	return topic
}

func (n *named) resource(kind kmsg.ConfigResourceType, name *string) {
	if command.ResourceType(kind) == command.ResourceTopic {
		n.topic(name, kafka.TopicID{})
	}
}

// partition looks for a partition by its topic's id or, if that is zero, by the name.
func (n *named) partition(topic string, id kafka.TopicID, partition int32) {
	name := &topic
	if !id.IsZero() {
		name = nil
	}
	if found := n.topic(name, id); found.PartitionCount > 0 {
		n.missing = n.missing || partition >= found.PartitionCount
	}
}

// led looks for a partition that this broker has to lead.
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
