package metastore

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/quorum"
)

// quorumTimeout is how long Quorum waits for a leader's response. It allows for an election, which takes about two
// seconds.
const quorumTimeout = 5 * time.Second

// Quorum returns the leader's view of the metadata quorum, on any node. If no leader responds, it returns this node's
// view, without a leader.
func (s *Store) Quorum(ctx context.Context) (image.Quorum, error) {
	if s.options.Cluster == nil || s.leads.Load() {
		return s.ownQuorum()
	}
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	response, err := ControllerView{s}.Ask(ctx, rpc.DescribeQuorum, nil)
	if err != nil {
		s.options.Logger.Warn("failed to get the quorum status from the leader of the metadata quorum", "err", err)
		own, err := s.ownQuorum()
		own.Leader = kafka.NoBroker
		return own, err
	}
	return parseQuorum(response)
}

func (s *Store) handleQuorum(context.Context, kafka.BrokerID, []byte) ([]byte, error) {
	own, err := s.ownQuorum()
	return encodeQuorum(own), err
}

// ownQuorum returns this node's view of the quorum. Only the leader knows the other nodes' progress.
func (s *Store) ownQuorum() (image.Quorum, error) {
	term, err := s.stable.GetUint64([]byte(currentTermKey))
	if err != nil {
		return image.Quorum{}, fmt.Errorf("read the term of the metadata quorum: %w", err)
	}
	own := image.Quorum{Leader: s.leader(), Term: term}
	running := s.raft.Load()
	if running == nil {
		return own, nil
	}
	own.Index = running.CommitIndex()
	reports := s.members.latest()
	for _, server := range servers(running.GetConfiguration().Configuration()) {
		node := image.QuorumNode{ID: server.ID, Directory: server.Directory, Votes: server.Votes, Wanted: server.Votes}
		if server.ID == s.options.NodeID {
			node.LastIndex, node.HeardMs, node.CaughtUpMs = running.LastIndex(), unixMs(time.Now()), unixMs(time.Now())
		} else if report, known := reports[server.Directory]; known && s.leads.Load() {
			node.LastIndex, node.HeardMs, node.CaughtUpMs = report.last, unixMs(report.at), unixMs(report.current)
		}
		own.Nodes = append(own.Nodes, node)
	}
	if s.options.Cluster != nil {
		own.Nodes = withWanted(own.Nodes, s.voters())
	}
	return own, nil
}

// MayBeLed reports whether a majority of the voters responds, so that the quorum has a leader or can elect one.
func (s *Store) MayBeLed(ctx context.Context) bool {
	if s.options.Cluster == nil {
		return true
	}
	var responded atomic.Int32
	var asking sync.WaitGroup
	voters := s.voters()
	for _, voter := range voters {
		asking.Go(func() {
			if voter.ID == s.options.NodeID {
				responded.Add(1)
			} else if by, _, err := s.greet(ctx, voter.Address); err == nil && by.Node == voter.ID {
				responded.Add(1)
			}
		})
	}
	asking.Wait()
	return 2*int(responded.Load()) > len(voters)
}

// withWanted marks the desired voters in nodes, and adds the missing ones.
func withWanted(nodes []image.QuorumNode, wanted []quorum.Voter) []image.QuorumNode {
	for i := range nodes {
		nodes[i].Wanted = false
	}
	for _, voter := range wanted {
		at := slices.IndexFunc(nodes, func(node image.QuorumNode) bool { return node.ID == voter.ID })
		if at < 0 {
			at = len(nodes)
			nodes = append(nodes, image.QuorumNode{ID: voter.ID})
		}
		nodes[at].Wanted, nodes[at].Address = true, voter.Address
	}
	slices.SortFunc(nodes, func(a, b image.QuorumNode) int { return cmp.Compare(a.ID, b.ID) })
	return nodes
}

// AddVoter adds a node to the desired voters. The node starts to vote once it has caught up with the log. If timeout is
// not zero, AddVoter waits for this, and removes the node again if the timeout expires. With a zero timeout it does not
// wait, and the node need not be running yet.
func (s *Store) AddVoter(ctx context.Context, id kafka.BrokerID, address string, timeout time.Duration) error {
	state, err := s.quorumToChange(ctx)
	if err != nil {
		return err
	}
	if node, _ := state.Node(id); node.Wanted {
		return fmt.Errorf("node %d is already a voter; to change its address, remove it first: %w", id,
			kafka.DuplicateVoter)
	}
	err = s.alterVoters(ctx, command.AlterVoters{Add: []command.Voter{{ID: id, Address: address}}})
	if err != nil || timeout == 0 || s.awaitVote(ctx, id, timeout) {
		return err
	}
	if err := s.alterVoters(ctx, command.AlterVoters{Remove: []kafka.BrokerID{id}}); err != nil {
		return fmt.Errorf("node %d is not a voter yet, and its addition could not be undone: %w", id, err)
	}
	return fmt.Errorf("node %d at %s did not catch up with the metadata in %v and was not made a voter: start it first: "+
		"%w", id, address, timeout, kafka.RequestTimedOut)
}

// awaitVote reports whether a node becomes a voter before the timeout.
func (s *Store) awaitVote(ctx context.Context, id kafka.BrokerID, timeout time.Duration) bool {
	for end := time.Now().Add(timeout); time.Now().Before(end) && ctx.Err() == nil; {
		for _, server := range servers(s.raft.Load().GetConfiguration().Configuration()) {
			if server.ID == id && server.Votes {
				return true
			}
		}
		select {
		case <-time.After(joinInterval):
		case <-ctx.Done():
		}
	}
	return false
}

// RemoveVoter removes a node from the desired voters. Being listed in the configured voters does not make it a voter
// again. directory is the id of the node's metadata directory, as Quorum returns it.
func (s *Store) RemoveVoter(ctx context.Context, id kafka.BrokerID, directory kafka.UUID) error {
	state, err := s.quorumToChange(ctx)
	if err != nil {
		return err
	}
	node, _ := state.Node(id)
	switch isThere := !node.Directory.IsZero(); {
	case !node.Wanted:
		return fmt.Errorf("node %d is not a voter: %w", id, kafka.VoterNotFound)
	case isThere && directory.IsZero():
		return fmt.Errorf("also specify the metadata directory of node %d, which is %s: %w", id, node.Directory,
			kafka.InvalidRequest)
	case isThere && directory != node.Directory:
		return fmt.Errorf("node %d has the metadata directory %s, not %s: %w", id, node.Directory, directory,
			kafka.VoterNotFound)
	}
	return s.alterVoters(ctx, command.AlterVoters{Remove: []kafka.BrokerID{id}})
}

// quorumToChange returns the current quorum, or an error if other nodes cannot join this one.
func (s *Store) quorumToChange(ctx context.Context) (image.Quorum, error) {
	if s.options.Misconfigured != nil {
		return image.Quorum{}, fmt.Errorf("other nodes cannot join this one: %w: %w", s.options.Misconfigured,
			kafka.UnsupportedVersion)
	}
	if s.options.Cluster == nil {
		return image.Quorum{}, fmt.Errorf("this node is standalone: to let others join, set controller.quorum.voters on "+
			"it, with an address that other machines can reach: %w", kafka.UnsupportedVersion)
	}
	return s.Quorum(ctx)
}

// alterVoters proposes a change to the desired voters. If the metadata lists no voters yet, it first stores the
// configured ones.
func (s *Store) alterVoters(ctx context.Context, change command.AlterVoters) error {
	if len(s.Latest().Voters) == 0 {
		if _, err := s.Propose(ctx, s.firstVoters()); err != nil {
			return err
		}
	}
	_, err := s.Propose(ctx, change)
	return err
}

func encodeQuorum(state image.Quorum) []byte {
	dst := binary.AppendVarint([]byte{messageVersion}, int64(state.Leader))
	dst = binary.AppendUvarint(dst, state.Term)
	dst = binary.AppendUvarint(dst, state.Index)
	dst = binary.AppendUvarint(dst, uint64(len(state.Nodes)))
	for _, node := range state.Nodes {
		dst = binary.AppendVarint(dst, int64(node.ID))
		dst = append(dst, node.Directory[:]...)
		dst = command.AppendString(dst, node.Address)
		dst = command.AppendBool(dst, node.Votes)
		dst = command.AppendBool(dst, node.Wanted)
		dst = binary.AppendUvarint(dst, node.LastIndex)
		dst = binary.AppendVarint(dst, node.HeardMs)
		dst = binary.AppendVarint(dst, node.CaughtUpMs)
	}
	return dst
}

func parseQuorum(data []byte) (image.Quorum, error) {
	return parseMessage("the quorum status", data, readQuorum)
}

func readQuorum(c *command.Cursor) image.Quorum {
	const minBytes = 23 // encoded size of a node with no address and one-byte numbers
	state := image.Quorum{Leader: c.Broker(), Term: c.Uvarint(), Index: c.Uvarint()}
	for range c.Count(minBytes) {
		state.Nodes = append(state.Nodes, image.QuorumNode{
			ID: c.Broker(), Directory: c.UUID(), Address: c.String(), Votes: c.Bool(), Wanted: c.Bool(), LastIndex: c.Uvarint(),
			HeardMs: c.Int64(), CaughtUpMs: c.Int64(),
		})
	}
	return state
}

// unixMs returns a time in Unix milliseconds, or 0 for the zero time.
func unixMs(at time.Time) int64 {
	if at.IsZero() {
		return 0
	}
	return at.UnixMilli()
}
