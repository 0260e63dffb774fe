package metastore

import (
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/buildinfo"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/quorum"
)

// The kinds of call between the stores of different nodes. Messages use the encoding of package command, and most start
// with a version byte.
const (
	// callGreet requests a node's view of the cluster. The response is a greeting.
	callGreet byte = 'g'
	// callReport sends a node's log position to the leader. The response is a reportResponse.
	callReport byte = 'r'
	// callPropose asks the leader to append a command. The response is an outcome.
	callPropose byte = 'p'
	// callIndex requests the index of the last committed command. The response is an outcome without a result.
	callIndex byte = 'i'
	// callAsk sends an RPC to the controller. The request's first byte is the RPC's kind. The response is an outcome whose
	// result is a byte slice.
	callAsk byte = 'a'

	messageVersion = 1
	// greetingWithLevel is the version of a greeting that ends with the initial feature level. A node sends it only if the
	// request's first byte is at least this value. A node that waits for the upgrade may meet peers that know only
	// version 1.
	greetingWithLevel = 2
)

// greeting is a node's description of itself.
type greeting struct {
	cluster kafka.UUID // the cluster whose metadata the node has, or zero
	owner   kafka.UUID // the cluster that owns its log directories
	listed  []command.Voter
	wanted  []command.Voter
	leader  kafka.BrokerID // the quorum leader, or kafka.NoBroker if the node knows none
	// level is the node's Cluster.InitialLevel or, once it has metadata, the highest level that it supports. It is 1 in a
	// version 1 greeting, which lacks it.
	level int16
}

func (g greeting) encode() []byte {
	dst := append([]byte{messageVersion}, g.cluster[:]...)
	dst = append(dst, g.owner[:]...)
	dst = command.AppendVoters(dst, g.listed)
	dst = command.AppendVoters(dst, g.wanted)
	return binary.AppendVarint(dst, int64(g.leader))
}

// encodeFor encodes the greeting in the version that a request asks for.
func (g greeting) encodeFor(request []byte) []byte {
	dst := g.encode()
	if len(request) == 0 || request[0] < greetingWithLevel {
		return dst
	}
	dst[0] = greetingWithLevel
	return binary.AppendVarint(dst, int64(g.level))
}

func parseGreeting(data []byte) (greeting, error) {
	withLevel := len(data) > 0 && data[0] == greetingWithLevel
	if withLevel {
		data = append([]byte{messageVersion}, data[1:]...)
	}
	return parseMessage("the greeting", data, func(c *command.Cursor) greeting {
		said := greeting{
			cluster: c.UUID(), owner: c.UUID(), listed: c.Voters(), wanted: c.Voters(), leader: c.Broker(),
			level: 1,
		}
		if withLevel {
			said.level = c.Int16()
		}
		return said
	})
}

func (g greeting) status(id kafka.BrokerID, directory kafka.UUID) quorum.Status {
	return quorum.Status{
		ID: id, Directory: directory, Cluster: g.cluster, Owner: g.owner,
		Listed: voterIDs(g.listed), Wanted: voterIDs(g.wanted), Level: g.level,
	}
}

func voterIDs[T command.Voter | quorum.Voter](voters []T) []kafka.BrokerID {
	all := make([]kafka.BrokerID, len(voters))
	for i, voter := range voters {
		all[i] = command.Voter(voter).ID
	}
	return all
}

// reportMessage is a node's periodic report to the quorum leader.
type reportMessage struct {
	lastIndex uint64 // the last index of the node's log
	features  []command.FeatureRange
}

// reportResponse is the leader's response to a report.
type reportResponse struct {
	elapsedMs int64
	// unreachable is set if the leader has no address for the node, which must then open the connections itself.
	unreachable bool
	rejection   string // why the node cannot follow the log; empty if it can
}

func (a reportResponse) encode() []byte {
	dst := binary.AppendVarint([]byte{messageVersion}, a.elapsedMs)
	dst = command.AppendBool(dst, a.unreachable)
	return command.AppendString(dst, a.rejection)
}

func parseAccount(data []byte) (reportResponse, error) {
	return parseMessage("the leader's status", data, func(c *command.Cursor) reportResponse {
		return reportResponse{elapsedMs: c.Int64(), unreachable: c.Bool(), rejection: c.String()}
	})
}

func (r reportMessage) encode() []byte {
	return command.AppendFeatures(binary.AppendUvarint([]byte{messageVersion}, r.lastIndex), r.features)
}

func parseReport(data []byte) (reportMessage, error) {
	return parseMessage("the report", data, func(c *command.Cursor) reportMessage {
		return reportMessage{lastIndex: c.Uvarint(), features: c.Features()}
	})
}

func parseMessage[T any](what string, data []byte, read func(c *command.Cursor) T) (T, error) {
	c := command.NewCursor(data)
	if version := c.Uint8(); version != messageVersion {
		c.Fail(fmt.Sprintf("version %d is not supported by release %s", version, buildinfo.Release))
	}
	message := read(&c)
	if err := c.Finish(); err != nil {
		var none T
		return none, fmt.Errorf("parse %s from another node: %w", what, err)
	}
	return message, nil
}
