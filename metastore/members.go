package metastore

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/peer"
	"github.com/firnlog/firn/metastore/quorum"
)

const (
	// reportInterval is how often a node reports to the leader once it has joined the quorum in its intended role, voter
	// or observer.
	reportInterval = time.Second
	// joinInterval is how often a node tries to report to the leader while it is still joining the quorum, or after a
	// report has failed.
	joinInterval = 100 * time.Millisecond
	// silentAfter is the age at which a node's last report is stale.
	silentAfter = 5 * time.Second
	// forgottenAfter is how long a node may go without reporting before it is removed from raft's configuration. Desired
	// voters and registered brokers are exempt.
	forgottenAfter = 5 * time.Minute
	// changeTimeout bounds how long a change of raft's configuration waits for the one before it.
	changeTimeout = 5 * time.Second
)

// members tracks, on the leader, the nodes that replicate the log, and updates raft's configuration accordingly.
type members struct {
	store    *Store
	reported chan struct{} // capacity 1; signals a new report
	resigned time.Time     // when this node last resigned to be removed as a voter; used only by run

	mu      sync.Mutex // guards the fields below
	since   time.Time  // when this node began to lead
	reason  string     // why a node cannot join the quorum
	reports map[kafka.UUID]report
	called  map[peer.Identity]time.Time // see hear
	// unregistered holds the unregistered brokers that may still replicate the log.
	unregistered map[kafka.BrokerID]bool
}

// report is the leader's record of the latest report from a node. Reports are keyed by metadata directory id.
type report struct {
	node     kafka.BrokerID
	at       time.Time
	last     uint64    // the last index of the node's log
	goal     uint64    // the commit index at the time of the report
	caughtUp bool      // the node's log has reached the commit index as of its previous report
	current  time.Time // when the node was last caught up; zero if not yet in this term
	features []command.FeatureRange
}

func newMembers(s *Store) *members {
	return &members{
		store: s, reported: make(chan struct{}, 1), reports: map[kafka.UUID]report{},
		called: map[peer.Identity]time.Time{}, unregistered: map[kafka.BrokerID]bool{},
	}
}

// begin records that this node has become the leader, and clears the reports from earlier terms.
func (m *members) begin() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.since = time.Now()
	clear(m.reports)
	clear(m.called)
}

// report records a node's report and returns the response.
func (m *members) report(from peer.Identity, message reportMessage) reportResponse {
	if err := controller.CheckFeatures(m.store.Latest(), from.Node, message.features); err != nil {
		return reportResponse{elapsedMs: m.store.ElapsedMs(), rejection: err.Error()}
	}
	last := message.lastIndex
	committed := m.store.raft.Load().CommitIndex()
	m.mu.Lock()
	before, known := m.reports[from.Directory]
	next := report{
		node: from.Node, at: time.Now(), last: last, goal: committed, current: before.current,
		features: message.features,
	}
	if next.caughtUp = known && last >= before.goal; next.caughtUp {
		next.current = next.at
	}
	m.reports[from.Directory] = next
	m.mu.Unlock()
	retry.Wake(m.reported)
	said := reportResponse{elapsedMs: m.store.ElapsedMs(), unreachable: m.store.replicationAddress(from.Node, false) == ""}
	if from.Node == m.store.options.NodeID {
		said.rejection = fmt.Sprintf("node %d is the leader: two nodes have the same node.id", from.Node)
	} else if !m.follows(from.Directory) {
		m.mu.Lock()
		defer m.mu.Unlock()
		said.rejection = m.reason
	}
	return said
}

func (m *members) follows(directory kafka.UUID) bool {
	return slices.ContainsFunc(servers(m.store.raft.Load().GetConfiguration().Configuration()),
		func(server quorum.Server) bool { return server.Directory == directory })
}

// run keeps raft's configuration up to date while this node is the leader. It returns when the store stops.
func (m *members) run() {
	if m.store.options.Cluster == nil {
		return
	}
	m.store.watchers.add(m.noteUnregistered)
	for {
		select {
		case <-m.reported:
		case <-time.After(reportInterval):
		case <-m.store.stopping:
			return
		}
		if m.store.leads.Load() {
			if !m.store.knowsVoters() {
				m.store.askVoters(m.store.running)
			}
			m.change(m.store.running)
		}
	}
}

// resignInterval is the minimum time between two attempts to resign. It is much longer than the election that follows a
// failed leadership transfer.
const resignInterval = 30 * time.Second

// change applies membership changes one at a time, until none remains, a change fails, or this node resigns.
func (m *members) change(ctx context.Context) {
	running := m.store.raft.Load()
	for ctx.Err() == nil {
		state := m.state(ctx, running.GetConfiguration().Configuration())
		state.Resigned = time.Since(m.resigned) < resignInterval
		next := quorum.Next(state)
		if next.Kind == quorum.Nothing {
			m.settle(state, next.Reason)
			return
		}
		if err := m.store.nameVoters(ctx); err != nil {
			m.store.options.Logger.Warn("failed to store the configured voters in the metadata", "err", err)
			return
		}
		m.store.options.Logger.Info("changing metadata quorum membership",
			"change", next.Kind.String(), "node", next.ID, "directory", next.Directory.String(), "reason", next.Reason)
		if next.Kind == quorum.Resign {
			m.resigned = time.Now()
		}
		if err := carryOut(running, next); err != nil {
			m.store.options.Logger.Warn("failed to change metadata quorum membership",
				"change", next.Kind.String(), "err", err)
			return
		}
		if next.Kind == quorum.Resign {
			return
		}
		if next.Kind == quorum.Remove { // otherwise the removed directory's last report would displace its replacement
			m.mu.Lock()
			delete(m.reports, next.Directory)
			m.mu.Unlock()
		}
	}
}

// settle records why no further membership change is possible for now. In a new cluster, it also clears Store.founding
// once a majority of the desired voters can vote.
func (m *members) settle(state quorum.State, reason string) {
	votes := 0
	for _, server := range state.Servers {
		if server.Votes {
			votes++
		}
	}
	if len(state.Wanted) == 0 && reason == "" {
		reason = "a configured address has not reported its node id yet"
	}
	m.mu.Lock()
	m.reason = reason
	m.mu.Unlock()
	s := m.store
	if s.founding.Load() {
		if len(state.Wanted) == 0 || votes <= len(state.Wanted)/2 {
			if reason == "" {
				reason = "a new cluster waits until a majority of its voters replicate the log"
			}
		} else if err := s.stable.Set([]byte(foundingKey), nil); err != nil {
			reason = err.Error()
		} else {
			s.founding.Store(false)
			s.changed.raise()
		}
	}
	s.waitsFor(reason)
}

func carryOut(running *raft.Raft, change quorum.Change) error {
	id, address := serverID(change.ID), peer.DirectoryAddress(change.Directory)
	switch change.Kind {
	case quorum.Learn:
		return running.AddNonvoter(id, address, 0, changeTimeout).Error()
	case quorum.Demote:
		return running.DemoteVoter(id, 0, changeTimeout).Error()
	case quorum.Resign:
		return running.LeadershipTransfer().Error()
	case quorum.Remove:
		return running.RemoveServer(id, 0, changeTimeout).Error()
	}
	return running.AddVoter(id, address, 0, changeTimeout).Error() // quorum.Promote and quorum.Readdress
}

// nameVoters stores the configured voters in the metadata, if it lists none yet and their node ids are known.
func (s *Store) nameVoters(ctx context.Context) error {
	if len(s.Latest().Voters) > 0 || !s.knowsVoters() {
		return nil
	}
	return s.append(ctx, s.firstVoters()).err
}

// firstVoters returns the command that stores the configured voters if the metadata has none.
func (s *Store) firstVoters() command.AlterVoters {
	first := command.AlterVoters{First: true}
	for _, voter := range s.listed() {
		first.Add = append(first.Add, command.Voter(voter))
	}
	return first
}

// state builds the input of quorum.Next.
func (m *members) state(ctx context.Context, configuration raft.Configuration) quorum.State {
	s := m.store
	state := quorum.State{
		Leader: s.options.NodeID, Directory: s.Directory(), Peers: map[kafka.BrokerID]quorum.Peer{},
		Servers: servers(configuration),
	}
	if s.knowsVoters() { // Until the voters' ids are known, nodes replicate the log, but none is promoted or demoted.
		state.Wanted = voterIDs(s.voters())
	}
	for _, broker := range s.Latest().Brokers {
		state.Registered = append(state.Registered, broker.ID)
	}
	present := map[kafka.BrokerID]kafka.UUID{}
	for _, server := range state.Servers {
		present[server.ID] = server.Directory
		if m.leadsFor() < forgottenAfter && server.ID != s.options.NodeID {
			state.Peers[server.ID] = quorum.Peer{Directory: server.Directory} // the node has not had time to report yet
		}
	}
	reports := m.latest()
	for directory, report := range reports {
		if present[report.node] == directory {
			caughtUp := report.caughtUp && time.Since(report.at) < silentAfter
			state.Peers[report.node] = quorum.Peer{Directory: directory, CaughtUp: caughtUp}
		}
	}
	for directory, report := range reports {
		if old, isServer := present[report.node]; old != directory && time.Since(report.at) < silentAfter {
			state.Peers[report.node] = quorum.Peer{
				Directory: directory, Elsewhere: isServer && m.oldDirectoryRuns(ctx, report.node, old),
			}
		}
	}
	m.forgetUnregistered(&state)
	return state
}

// noteUnregistered is the metadata watcher that maintains m.unregistered.
func (m *members) noteUnregistered(img *image.Image, delta image.Delta) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range delta.BrokersChanged {
		if _, registered := img.Broker(id); registered {
			delete(m.unregistered, id)
		} else {
			m.unregistered[id] = true
		}
	}
}

// forgetUnregistered drops silent, unregistered brokers from state.Peers without waiting for forgottenAfter, because
// unregistering a broker declares that it will not return.
func (m *members) forgetUnregistered(state *quorum.State) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id := range m.unregistered {
		if peer, follows := state.Peers[id]; !follows {
			delete(m.unregistered, id)
		} else if min(time.Since(m.since), time.Since(m.reports[peer.Directory].at)) >= silentAfter {
			delete(state.Peers, id)
		}
	}
}

func (m *members) leadsFor() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.since)
}

// latest returns the last report of each directory, and drops reports older than forgottenAfter.
func (m *members) latest() map[kafka.UUID]report {
	m.mu.Lock()
	defer m.mu.Unlock()
	reports := make(map[kafka.UUID]report, len(m.reports))
	for directory, report := range m.reports {
		if time.Since(report.at) > forgottenAfter {
			delete(m.reports, directory)
			continue
		}
		reports[directory] = report
	}
	return reports
}

// oldDirectoryRuns reports whether a node still runs with its old directory. It probes the node's address and, failing
// that, checks for a recent report.
func (m *members) oldDirectoryRuns(ctx context.Context, node kafka.BrokerID, old kafka.UUID) bool {
	if address := m.store.addressOf(node); address != "" {
		if by, _, err := m.store.greet(ctx, address); err == nil {
			return by.Directory == old
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return time.Since(m.reports[old].at) < silentAfter
}

func servers(configuration raft.Configuration) []quorum.Server {
	all := make([]quorum.Server, len(configuration.Servers))
	for i, server := range configuration.Servers {
		// A standalone node's address is its node id, which yields a zero directory.
		directory, _ := kafka.ParseUUID(string(server.Address))
		all[i] = quorum.Server{ID: nodeOf(server.ID), Directory: directory, Votes: server.Suffrage == raft.Voter}
	}
	return all
}
