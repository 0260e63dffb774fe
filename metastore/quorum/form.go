package quorum

import (
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
)

// Voter is a desired voter and its address.
type Voter struct {
	ID      kafka.BrokerID
	Address string // host:port of its controller listener
}

// Status is the state that a node reports during cluster formation.
type Status struct {
	ID        kafka.BrokerID
	Directory kafka.UUID // the id of its metadata directory
	// Cluster is the id of the cluster whose metadata the node has, or zero.
	Cluster kafka.UUID
	// Owner is the cluster that the node's log directories belong to, or zero.
	Owner  kafka.UUID
	Listed []kafka.BrokerID // the voters in its settings
	Wanted []kafka.BrokerID // the desired voters in its metadata
	// Level is the highest initial feature level that the node accepts for a new cluster.
	Level int16
	// AutoJoin is set if the node will add itself to the voters after joining. It is not sent to other nodes.
	AutoJoin bool
	// Lowest is the lowest feature level at which the node creates a cluster. It is not sent to other nodes.
	Lowest int16
}

// Response is the result of requesting a configured voter's Status.
type Response struct {
	Voter  Voter
	Status Status
	Err    error // why the request failed, or nil
}

// Action is what a node without metadata does.
type Action int

// The actions that Form can choose.
const (
	// Wait means that the node asks the voters again later.
	Wait Action = iota
	// Found creates a cluster with this node as its first voter.
	Found
	// Join means that the node joins the existing cluster in Decision.Cluster.
	Join
)

// Decision is the result of Form. If Action is Wait, Reason explains to the operator what the node is waiting for.
type Decision struct {
	Action  Action
	Cluster kafka.UUID
	Reason  string
}

func wait(format string, args ...any) Decision {
	return Decision{Reason: fmt.Sprintf(format, args...)}
}

// Form decides what a node without metadata does, given the responses of all other configured voters.
//
// A cluster is created only once, by the configured voter with the lowest id. It must have reached every other voter,
// all must have the same voter list, and none may have metadata or log directories of a cluster. So a voter that lost
// its disk or is partitioned never creates a second cluster.
func Form(self Status, responses []Response) Decision {
	if decision, found := join(self, responses); found {
		return decision
	}
	if missing := unreached(responses); missing != "" {
		return wait("waiting for %s", missing)
	}
	if twice, found := duplicate(self.Listed); found {
		return wait("two configured addresses reach node %d", twice)
	}
	for _, status := range append([]Status{self}, statuses(responses)...) {
		if !status.Owner.IsZero() {
			return wait("the log directories of node %d belong to cluster %s, whose metadata no voter has: start a node that "+
				"has it, or move the directories away to create a new cluster", status.ID, status.Owner)
		}
	}
	if !slices.Contains(self.Listed, self.ID) {
		return wait("no voter has metadata yet")
	}
	for _, status := range statuses(responses) {
		if !sameIDs(self.Listed, status.Listed) {
			return wait("node %d is configured with the voters %s, but node %d with %s: give all nodes the same list",
				self.ID, idList(self.Listed), status.ID, idList(status.Listed))
		}
		if status.Level < self.Lowest {
			return wait("node %d offers only feature level %d, but a new cluster needs level %d: upgrade that node, or "+
				"remove its firn.initial.version", status.ID, status.Level, self.Lowest)
		}
	}
	if founder := slices.Min(self.Listed); founder != self.ID {
		return wait("node %d is about to create the cluster", founder)
	}
	return Decision{Action: Found}
}

// join decides whether to join an existing cluster or to wait. It returns false if no responding voter belongs to a
// cluster.
func join(self Status, responses []Response) (Decision, bool) {
	var member *Status
	for _, status := range statuses(responses) {
		switch {
		case status.Cluster.IsZero():
		case member == nil:
			member = &status
		case member.Cluster != status.Cluster:
			return wait("node %d belongs to cluster %s but node %d to %s: one of the addresses is wrong, or one of the nodes "+
				"must start with an empty disk", member.ID, member.Cluster, status.ID, status.Cluster), true
		case len(member.Wanted) == 0:
			member = &status // prefer a member that knows the desired voters
		}
	}
	switch {
	case member == nil:
		return Decision{}, false
	case !self.Owner.IsZero() && self.Owner != member.Cluster:
		return wait("the log directories of node %d belong to cluster %s, but node %d belongs to %s",
			self.ID, self.Owner, member.ID, member.Cluster), true
	case !slices.Contains(self.Listed, self.ID), slices.Contains(member.Wanted, self.ID),
		self.AutoJoin && len(member.Wanted) > 0:
		return Decision{Action: Join, Cluster: member.Cluster}, true
	case len(member.Wanted) == 0:
		return wait("node %d does not know the voters of cluster %s yet", member.ID, member.Cluster), true
	}
	return wait("cluster %s has the voters %s, and node %d is not one of them: see firn cluster add-voter",
		member.Cluster, idList(member.Wanted), self.ID), true
}

func statuses(responses []Response) []Status {
	var all []Status
	for _, response := range responses {
		if response.Err == nil {
			all = append(all, response.Status)
		}
	}
	return all
}

// unreached describes the voters that did not respond, or at whose address another node responded.
func unreached(responses []Response) string {
	var missing []string
	for _, response := range responses {
		switch {
		case response.Err != nil && response.Voter.ID == kafka.NoBroker:
			missing = append(missing, fmt.Sprintf("the node at %s (%v)", response.Voter.Address, response.Err))
		case response.Err != nil:
			missing = append(missing, fmt.Sprintf("node %d at %s (%v)", response.Voter.ID, response.Voter.Address, response.Err))
		case response.Status.ID != response.Voter.ID:
			missing = append(missing, fmt.Sprintf("node %d at %s, where node %d responded",
				response.Voter.ID, response.Voter.Address, response.Status.ID))
		}
	}
	return strings.Join(missing, " and ")
}

func duplicate(ids []kafka.BrokerID) (kafka.BrokerID, bool) {
	ids = sorted(ids)
	for i := 1; i < len(ids); i++ {
		if ids[i] == ids[i-1] {
			return ids[i], true
		}
	}
	return kafka.NoBroker, false
}

func sameIDs(a, b []kafka.BrokerID) bool { return slices.Equal(sorted(a), sorted(b)) }

func sorted(ids []kafka.BrokerID) []kafka.BrokerID {
	ids = slices.Clone(ids)
	slices.Sort(ids)
	return ids
}

func idList(ids []kafka.BrokerID) string {
	return strings.ReplaceAll(fmt.Sprint(sorted(ids)), " ", ", ")
}
