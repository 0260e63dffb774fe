package metastore

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/raftlog"
	"github.com/firnlog/firn/metastore/state"
)

const (
	// positionRequest is the callGreet payload that asks for the end of the node's log. Older releases ignore it and send
	// a greeting.
	positionRequest = "\x01position"
	// positionResponse is the first byte of the response to a positionRequest. It distinguishes that response from a
	// greeting, which starts with its version.
	positionResponse = 'P'
)

// OtherLog is the end of another node's metadata log.
type OtherLog struct {
	Node     kafka.BrokerID
	Source   string // the node's address or metadata directory; "" if neither is known
	Position Position
	Err      error // why the position is not known
}

// ReadPosition opens the raft database of a stopped node read-only, and returns the end of its log.
func ReadPosition(options state.Options) (Position, error) {
	options.ReadOnly = true
	db, err := state.Open(options)
	if err != nil {
		return Position{}, err
	}
	term, index, err := raftlog.End(db)
	return Position{Term: term, Index: index}, errors.Join(err, db.Close())
}

// OtherLogs requests the end of the log from each other node that replicates it and is not listed in except.
func (r *Recovery) OtherLogs(ctx context.Context, except []kafka.BrokerID) []OtherLog {
	var logs []OtherLog
	for _, server := range servers(r.configuration) {
		if server.ID != r.store.options.NodeID && !slices.Contains(except, server.ID) {
			logs = append(logs, OtherLog{Node: server.ID, Source: r.store.addressOf(server.ID)})
		}
	}
	var asking sync.WaitGroup
	for i := range logs {
		asking.Go(func() { logs[i].Position, logs[i].Err = r.store.askPosition(ctx, logs[i].Node, logs[i].Source) })
	}
	asking.Wait()
	return logs
}

func (s *Store) askPosition(ctx context.Context, node kafka.BrokerID, address string) (Position, error) {
	if address == "" {
		return Position{}, errors.New("it has no known controller listener")
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	response, err := s.peers.CallNode(ctx, node, address, callGreet, []byte(positionRequest))
	if err != nil {
		return Position{}, errors.New("it is not responding") // Recovery.Voters reports the underlying error
	}
	if len(response) == 0 || response[0] != positionResponse {
		return Position{}, errors.New("it runs an older release")
	}
	return parseMessage("the log position", response[1:], func(c *command.Cursor) Position {
		return Position{Term: c.Uvarint(), Index: c.Uvarint()}
	})
}

// encodePosition responds to a positionRequest.
func (s *Store) encodePosition() ([]byte, error) {
	term, index, err := raftlog.End(s.db)
	return binary.AppendUvarint(binary.AppendUvarint([]byte{positionResponse, messageVersion}, term), index), err
}
