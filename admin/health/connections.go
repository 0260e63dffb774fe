package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// FetchCause classifies a follower's fetch failure. Nodes exchange the values, so they must not change.
type FetchCause string

// The reasons why a follower fails to replicate.
const (
	Unreachable  FetchCause = "unreachable"
	WrongBroker  FetchCause = "wrong broker"
	Unauthorized FetchCause = "unauthorized"
	// PartitionError is a failure limited to individual partitions, reported by the leader or by the follower's own log.
	PartitionError FetchCause = "partition"
)

// FetchFailure describes why a follower has been unable to replicate from one leader for at least StalledAfter.
type FetchFailure struct {
	Leader kafka.BrokerID
	Cause  FetchCause
	// Troubles has one entry for each topic. A connection failure is an entry with an empty name.
	Troubles []Trouble
}

const (
	checkAddresses    = "addresses_duplicated"
	checkUnauthorized = "brokers_unauthorized"
	checkFetches      = "replication_failing"
)

// addresses reports live brokers that advertise the same address, or that lack a listener which other brokers have.
func (j *judge) addresses() {
	type address struct {
		listener, host string
		port           int32
	}
	var order []address
	owners, having := map[address][]kafka.BrokerID{}, map[string][]kafka.BrokerID{}
	alive := j.Image.AliveBrokers()
	for _, broker := range alive {
		for _, endpoint := range broker.Listeners {
			having[endpoint.Name] = append(having[endpoint.Name], broker.ID)
			at := address{endpoint.Name, endpoint.Host, endpoint.Port}
			if owners[at] = append(owners[at], broker.ID); len(owners[at]) == 2 && at.host != "" {
				order = append(order, at)
			}
		}
	}
	for _, at := range order[:min(len(order), maxListed)] {
		severity, who := view.Warning, "clients of that listener"
		if at.listener == j.BrokerListener {
			severity, who = view.Critical, "clients and followers"
		}
		j.find(checkAddresses, severity, about(owners[at]),
			fmt.Sprintf("%s advertise the same address, %s:%d, for listener %s: %s reach only one of them.",
				ids("broker", owners[at]), sanitized(at.host), at.port, sanitized(at.listener), who),
			"Give each broker its own address in `advertised.listeners`, and restart those that you change.")
	}
	for _, listener := range slices.Sorted(maps.Keys(having)) {
		j.missingListener(listener, alive, having[listener])
	}
}

func (j *judge) missingListener(listener string, alive []*image.Broker, having []kafka.BrokerID) {
	var lacking []kafka.BrokerID
	for _, broker := range alive {
		if !slices.Contains(having, broker.ID) {
			lacking = append(lacking, broker.ID)
		}
	}
	j.find("listeners_missing", view.Warning, about(lacking),
		ids("broker", lacking)+" {has|have} no listener "+sanitized(listener)+
			": its clients cannot read or write the partitions that {this broker leads|these brokers lead}.",
		"Add it to `listeners` and `advertised.listeners` on every broker, and restart one broker at a time.")
}

// failing returns the followers whose fetches fail with the given cause, and the leaders that they fetch from.
func (j *judge) failing(cause FetchCause) (s *subject, leaders []kafka.BrokerID) {
	s = &subject{}
	var from subject
	for i := range j.Reports {
		for _, failure := range j.Reports[i].FetchFailures {
			if failure.Cause != cause {
				continue
			}
			s.addBroker(j.Reports[i].Node)
			from.addBroker(failure.Leader)
			for _, trouble := range failure.Troubles {
				s.longest = max(s.longest, trouble.For)
				if trouble.Name == "" || s.topics.add(trouble.Name, j.sight.Topic) {
					s.example = cmp.Or(s.example, trouble)
				}
			}
		}
	}
	s.count = len(s.brokers)
	return s, from.brokers
}

func (j *judge) fetches() {
	s, rejecting := j.failing(Unauthorized)
	for _, id := range j.Rejecting {
		s.addBroker(j.Node)
		if !slices.Contains(rejecting, id) {
			rejecting = append(rejecting, id)
		}
	}
	s.count = len(s.brokers)
	j.find(checkUnauthorized, view.Critical, s,
		"The inter-broker user of "+ids("node", s.brokers)+" lacks the permission ClusterAction on "+
			ids("broker", rejecting)+": replication and transactions between them fail.",
		"Add that user to `super.users` on every node, or run `firn acl add USER --operation cluster-action --cluster`. "+
			"The log of "+ids("broker", rejecting)+" names the user.")
	for _, kind := range []struct {
		cause  FetchCause
		advice string
	}{
		{WrongBroker, "The leader's address leads to another broker: check its `advertised.listeners`, and what the host " +
			"name resolves to. Followers reconnect automatically."},
		{Unreachable, "Check that the leader is running, the network and firewalls between the brokers, and the TLS and " +
			"SASL settings of `inter.broker.listener.name`. Followers reconnect automatically."},
		{PartitionError, "Check the logs and the disks of these brokers. Followers retry automatically."},
	} {
		s, leaders := j.failing(kind.cause)
		what := ""
		if len(s.topics.all) > 0 {
			what = s.topics.text("topic") + " "
		}
		j.find(checkFetches, view.Warning, s,
			ids("broker", s.brokers)+" {has|have} failed to replicate "+what+"from "+ids("leader", leaders)+" for "+
				span(s.longest)+because(s.example.Reason)+".", kind.advice)
	}
}

// replicationBlocker returns the check name of an already reported finding that explains why the given followers cannot
// catch up, or "".
func (j *judge) replicationBlocker(followers []kafka.BrokerID) string {
	for _, finding := range j.findings {
		switch finding.Check {
		case checkAddresses, checkUnauthorized:
			if finding.Severity == view.Critical {
				return finding.Check
			}
		case checkFetches:
			if slices.ContainsFunc(finding.Brokers, func(id int32) bool {
				return slices.Contains(followers, kafka.BrokerID(id))
			}) {
				return finding.Check
			}
		}
	}
	return ""
}
