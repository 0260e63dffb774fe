package quorum

import (
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// Server is a node in raft's configuration.
type Server struct {
	ID        kafka.BrokerID
	Directory kafka.UUID // the id of its metadata directory; zero for a standalone node, whose entry has none
	Votes     bool
}

// Peer is the leader's view of a node that has reported recently, or has not yet had time to report to a new leader.
type Peer struct {
	Directory kafka.UUID
	CaughtUp  bool // it has reached a recent commit index
	// Elsewhere is set if the node reports a new metadata directory while a process with the same node id and the old
	// directory is still running.
	Elsewhere bool
}

// State is the input of Next.
type State struct {
	Leader     kafka.BrokerID
	Directory  kafka.UUID // the leader's metadata directory id
	Servers    []Server
	Wanted     []kafka.BrokerID
	Peers      map[kafka.BrokerID]Peer
	Registered []kafka.BrokerID // the registered brokers, which stay in raft's configuration even when they are down
	Resigned   bool             // the leader recently resigned in order to be removed, but leads again
}

// Kind is the type of a change to raft's configuration.
type Kind int

// The kinds of changes. Raft makes one at a time.
const (
	Nothing Kind = iota
	// Readdress sets the metadata directory id in the leader's own entry, which lacks one if the leader was a standalone
	// node.
	Readdress
	// Learn adds a server as an observer, which replicates the log but does not vote.
	Learn
	// Promote gives a server a vote.
	Promote
	// Demote turns a voter into an observer.
	Demote
	// Remove removes a server from raft's configuration.
	Remove
	// Resign transfers the leadership to the only other voter, which then demotes this one.
	Resign
)

// String is the change's name in log lines and tests.
func (k Kind) String() string {
	return [...]string{"nothing", "readdress", "learn", "promote", "demote", "remove", "resign"}[k]
}

// Change is one change to raft's configuration, with its reason. If Kind is Nothing, Reason may tell the operator what
// a pending change is waiting for.
type Change struct {
	Kind      Kind
	ID        kafka.BrokerID
	Directory kafka.UUID
	Reason    string
}

// Next decides which change of the configuration comes next.
func Next(s State) Change {
	nothing := Change{}
	for _, decide := range []func(State) Change{replaceWiped, learn, promote, demote, forget, await} {
		change := decide(s)
		if change.Kind != Nothing {
			return change
		}
		if nothing.Reason == "" {
			nothing = change
		}
	}
	return nothing
}

// replaceWiped removes a server whose node has returned with a new metadata directory. The node has lost its log and
// its record of past votes, so it must not count toward a majority until it has caught up under the new directory id.
func replaceWiped(s State) Change {
	for _, server := range s.Servers {
		peer, known := s.Peers[server.ID]
		if !known || server.ID == s.Leader || peer.Directory == server.Directory {
			continue
		}
		if peer.Elsewhere {
			continue // learn reports the duplicate id
		}
		return Change{Kind: Remove, ID: server.ID, Directory: server.Directory, Reason: "it has a new metadata directory"}
	}
	return Change{}
}

func learn(s State) Change {
	rejected := Change{}
	for _, id := range s.known() {
		peer := s.Peers[id]
		server, present := s.server(id)
		switch {
		case id == s.Leader:
		case present && server.Directory != peer.Directory:
			rejected.Reason = fmt.Sprintf("node %d is running twice: directory %s responds at its address, and %s wants to join",
				id, server.Directory, peer.Directory)
		case present:
		case s.leaderWithoutDirectory():
			return Change{
				Kind: Readdress, ID: s.Leader, Directory: s.Directory, Reason: "another node is joining a standalone node",
			}
		default:
			return Change{Kind: Learn, ID: id, Directory: peer.Directory, Reason: "it has requested to join as an observer"}
		}
	}
	return rejected
}

// promote gives a vote to a desired voter that has caught up. Two voters are less available than one, since losing
// either stops the quorum. So if more than two are desired, a sole voter waits until two nodes are ready to be promoted
// back to back.
func promote(s State) Change {
	var ready []Server
	for _, server := range s.Servers {
		peer, known := s.Peers[server.ID]
		if !server.Votes && known && peer.CaughtUp && peer.Directory == server.Directory &&
			slices.Contains(s.Wanted, server.ID) {
			ready = append(ready, server)
		}
	}
	if len(ready) == 0 || s.votes() == 1 && len(ready) == 1 && len(s.Wanted) > 2 {
		return Change{}
	}
	return Change{
		Kind: Promote, ID: ready[0].ID, Directory: ready[0].Directory, Reason: "it is a configured voter and has caught up",
	}
}

// demote demotes a voter that is no longer desired. The leader comes last, because its demotion makes it step down.
//
// With two voters, the leader resigns instead of demoting itself. If the demotion reached only its own log, it could
// neither stand for election nor vote for the other voter, whose log is shorter. It takes that risk only if the other
// voter has failed to take over.
func demote(s State) Change {
	var last Change
	for _, server := range s.Servers {
		if !server.Votes || len(s.Wanted) == 0 || slices.Contains(s.Wanted, server.ID) || s.votes() == 1 {
			continue
		}
		change := Change{Kind: Demote, ID: server.ID, Directory: server.Directory, Reason: "it is not a configured voter"}
		if server.ID != s.Leader {
			return change
		}
		last = change
		if s.votes() == 2 && !s.Resigned {
			last.Kind = Resign
		}
	}
	return last
}

// forget removes an observer that is neither a desired voter nor a registered broker, and has stopped reporting.
func forget(s State) Change {
	for _, server := range s.Servers {
		_, known := s.Peers[server.ID]
		if !known && !server.Votes && server.ID != s.Leader &&
			!slices.Contains(s.Wanted, server.ID) && !slices.Contains(s.Registered, server.ID) {
			return Change{Kind: Remove, ID: server.ID, Directory: server.Directory, Reason: "it is down and not registered"}
		}
	}
	return Change{}
}

// await never changes anything. Its result's Reason lists the desired voters that are missing from raft's
// configuration, if any.
func await(s State) Change {
	var missing []kafka.BrokerID
	for _, id := range s.Wanted {
		if _, present := s.server(id); !present {
			missing = append(missing, id)
		}
	}
	if len(missing) == 0 {
		return Change{}
	}
	return Change{Reason: fmt.Sprintf("the configured voters %s have not joined", idList(missing))}
}

func (s State) server(id kafka.BrokerID) (Server, bool) {
	at := slices.IndexFunc(s.Servers, func(server Server) bool { return server.ID == id })
	if at < 0 {
		return Server{}, false
	}
	return s.Servers[at], true
}

func (s State) leaderWithoutDirectory() bool {
	server, _ := s.server(s.Leader)
	return server.Directory != s.Directory
}

func (s State) votes() int {
	votes := 0
	for _, server := range s.Servers {
		if server.Votes {
			votes++
		}
	}
	return votes
}

// known returns the sorted node ids in s.Peers.
func (s State) known() []kafka.BrokerID { return slices.Sorted(maps.Keys(s.Peers)) }
