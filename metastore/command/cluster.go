package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
)

// InitCluster sets the cluster id unless it is already set. The result is the id in effect, a kafka.UUID.
type InitCluster struct {
	ClusterID kafka.UUID
}

// Type is TypeInitCluster.
func (InitCluster) Type() Type { return TypeInitCluster }

func (c InitCluster) appendBody(dst []byte) []byte { return append(dst, c.ClusterID[:]...) }

// Endpoint is an advertised address of a broker.
type Endpoint struct {
	Name     string // the listener name
	Host     string
	Port     int32
	Protocol string // Kafka's security protocol, such as PLAINTEXT
}

// RegisterBroker registers a broker at startup, or when its online log directories change. It is used on a standalone
// node and at feature level 0; otherwise the controller uses AdmitBroker. The broker stops leading the partitions in
// its offline directories (KIP-858). The result is a BrokerRegistration.
type RegisterBroker struct {
	ID          kafka.BrokerID
	Incarnation kafka.UUID // random, new for each process start
	Rack        *string
	Listeners   []Endpoint
	Directories []kafka.UUID // ids of its online log directories
}

// BrokerRegistration is the result of RegisterBroker and AdmitBroker.
type BrokerRegistration struct {
	Epoch int64 // the broker epoch, which is the log index of the registration
}

// Type is TypeRegisterBroker.
func (RegisterBroker) Type() Type { return TypeRegisterBroker }

func (c RegisterBroker) appendBody(dst []byte) []byte {
	dst = binary.AppendVarint(dst, int64(c.ID))
	dst = append(dst, c.Incarnation[:]...)
	dst = AppendNullableString(dst, c.Rack)
	dst = AppendEndpoints(dst, c.Listeners)
	return AppendUUIDs(dst, c.Directories)
}

func readRegisterBroker(c *Cursor) Command {
	return RegisterBroker{
		ID:          c.Broker(),
		Incarnation: c.UUID(),
		Rack:        c.NullableString(),
		Listeners:   c.Endpoints(),
		Directories: c.UUIDs(),
	}
}

// AppendEndpoints appends a list of endpoints.
func AppendEndpoints(dst []byte, endpoints []Endpoint) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(endpoints)))
	for _, endpoint := range endpoints {
		dst = AppendString(dst, endpoint.Name)
		dst = AppendString(dst, endpoint.Host)
		dst = binary.AppendVarint(dst, int64(endpoint.Port))
		dst = AppendString(dst, endpoint.Protocol)
	}
	return dst
}

// Endpoints reads a list of endpoints; an empty one is nil.
func (c *Cursor) Endpoints() []Endpoint {
	const minBytes = 4 // three empty strings and a one-byte port
	return readList(c, minBytes, func(c *Cursor) Endpoint {
		return Endpoint{Name: c.String(), Host: c.String(), Port: c.Int32(), Protocol: c.String()}
	})
}

// AllocateProducerIDs hands a block of producer ids to a broker. The result is a ProducerIDBlock.
type AllocateProducerIDs struct {
	Broker kafka.BrokerID
	Count  int32
}

// ProducerIDBlock is a range of producer ids, [First, End), reserved for one broker.
type ProducerIDBlock struct {
	First, End int64
}

// MaxProducerIDBlock limits the size of a block, normally 1,000, so that a bug cannot exhaust the 63-bit ids.
const MaxProducerIDBlock = 1_000_000

// Type is TypeAllocateProducerIDs.
func (AllocateProducerIDs) Type() Type { return TypeAllocateProducerIDs }

func (c AllocateProducerIDs) appendBody(dst []byte) []byte {
	dst = binary.AppendVarint(dst, int64(c.Broker))
	return binary.AppendVarint(dst, int64(c.Count))
}
