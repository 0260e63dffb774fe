package command

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
)

// Voter is a desired voter of the metadata quorum.
type Voter struct {
	ID      kafka.BrokerID
	Address string // host:port of its controller listener
}

// AlterVoters changes the desired voters of the metadata quorum. The leader gives an added node its vote once the node
// has caught up with the log.
type AlterVoters struct {
	// First is set for the command that stores the initial voters from the settings. Such a command does nothing if the
	// metadata already lists voters.
	First  bool
	Add    []Voter // for an existing voter, updates the address
	Remove []kafka.BrokerID
}

// Type is TypeAlterVoters.
func (AlterVoters) Type() Type { return TypeAlterVoters }

func (c AlterVoters) appendBody(dst []byte) []byte {
	dst = AppendBool(dst, c.First)
	dst = AppendVoters(dst, c.Add)
	return AppendBrokers(dst, c.Remove)
}

func readAlterVoters(c *Cursor) Command {
	return AlterVoters{First: c.Bool(), Add: c.Voters(), Remove: c.Brokers()}
}

// AppendVoters appends a list of voters.
func AppendVoters(dst []byte, voters []Voter) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(voters)))
	for _, voter := range voters {
		dst = binary.AppendVarint(dst, int64(voter.ID))
		dst = AppendString(dst, voter.Address)
	}
	return dst
}

// Voters reads a list of voters; an empty one is nil.
func (c *Cursor) Voters() []Voter {
	const minBytes = 2 // a one-byte id and an empty address
	return readList(c, minBytes, func(c *Cursor) Voter { return Voter{ID: c.Broker(), Address: c.String()} })
}
