package tagged

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

const statusSize = 12 // bytes of an encoded Status: a 4-byte node id and an 8-byte metadata age in milliseconds

// Status describes the broker that has responded to DescribeCluster.
type Status struct {
	Broker kafka.BrokerID
	// MetadataAge is the time since the broker last heard from the controller. It is 0 if that time is below the broker
	// session timeout, if there has been no contact yet, or if the broker is the controller.
	MetadataAge time.Duration
}

// AddTo puts the status into a response.
func (s Status) AddTo(response *kmsg.DescribeClusterResponse) {
	value := binary.BigEndian.AppendUint32(make([]byte, 0, statusSize), uint32(s.Broker))
	response.UnknownTags.Set(tag, binary.BigEndian.AppendUint64(value, uint64(s.MetadataAge.Milliseconds())))
}

// StatusIn returns the status in a response, if it has one.
func StatusIn(response *kmsg.DescribeClusterResponse) (status Status, found bool) {
	value := kafka.Tagged(&response.UnknownTags, tag)
	if len(value) < statusSize {
		return Status{}, false
	}
	return Status{
		Broker:      kafka.BrokerID(binary.BigEndian.Uint32(value)),
		MetadataAge: time.Duration(binary.BigEndian.Uint64(value[4:])) * time.Millisecond,
	}, true
}
