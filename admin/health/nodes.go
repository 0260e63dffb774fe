package health

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// voterTimeout is how long a voter may be silent or lagging before it is reported. It exceeds the default broker
	// session timeout, within which a healthy voter contacts the leader many times.
	voterTimeout = 10 * time.Second
	// A certificate that expires within these times is reported as a notice, a warning or a critical finding. Certificates
	// should be renewed at least a week before they expire.
	certificateNotice, certificateWarning, certificateCritical = 30 * day, 7 * day, day
)

// startAdvice is for nodes that are down. Only their own logs know whether they have tried to start.
const startAdvice = "Start {it|them}. If that fails, {its log says|their logs say} what to do."

func (j *judge) quorum() {
	leader, led := j.Quorum.Node(j.Quorum.Leader)
	var voters, missing, behind []kafka.BrokerID
	// spare first counts the live voters. The size of a majority is subtracted below.
	spare := 0
	for _, node := range j.Quorum.Nodes {
		if node.Votes {
			voters = append(voters, node.ID)
		}
		switch {
		case !node.Wanted:
		case leader.HeardMs-node.HeardMs > voterTimeout.Milliseconds():
			missing = append(missing, node.ID)
			continue
		case !node.Votes || leader.HeardMs-node.CaughtUpMs > voterTimeout.Milliseconds():
			behind = append(behind, node.ID)
		}
		if node.Votes {
			spare++
		}
	}
	if !led {
		j.find("quorum_without_leader", view.Critical, &subject{count: 1, brokers: voters},
			fmt.Sprintf("Node %d finds no leader of the metadata quorum: topics cannot be changed, and no partition leader "+
				"can be elected. The other findings are based on this node's last known metadata%s.", j.Node, j.ownMetadataAge()),
			fmt.Sprintf("Start a majority of the %s, and check that this node can reach them. If a majority is permanently "+
				"lost, run `firn cluster recover` to continue with the rest.", ids("voter", voters)))
		return
	}
	if j.SilentController != "" {
		j.find("controller_silent", view.Warning, about([]kafka.BrokerID{leader.ID}),
			fmt.Sprintf("Controller %d sent no report to node %d%s, so its disk and its work on the bucket are not checked.",
				leader.ID, j.Node, because(j.SilentController)),
			"Check the controller's log and disk.")
	}
	margin := "The quorum cannot tolerate the loss of another voter."
	if spare -= len(voters)/2 + 1; spare > 0 {
		margin = "The quorum can tolerate the loss of " + human.Count(spare, "more voter") + "."
	}
	s := about(missing)
	j.find("voters_missing", view.Warning, s,
		"The leader of the metadata quorum has lost contact with "+ids("voter", missing)+". "+margin,
		startAdvice+" If a node is permanently lost, run `firn cluster remove-voter "+s.id()+"`.")
	j.find("voters_behind", view.Warning, about(behind),
		ids("voter", behind)+" {has|have} not caught up with the metadata.",
		"`firn cluster status` shows the lag. If it does not shrink, check the disk and the network of {that node|those "+
			"nodes}.")
}

func (j *judge) brokers() {
	var fenced, empty []kafka.BrokerID
	for _, broker := range j.Image.Brokers {
		if broker.Fenced && j.survey.replicas[broker.ID] > 0 {
			fenced = append(fenced, broker.ID)
		} else if broker.Fenced {
			empty = append(empty, broker.ID)
		}
	}
	s := about(fenced)
	j.find("brokers_fenced", view.Warning, s,
		ids("broker", fenced)+" {is|are} down: the controller receives no heartbeats from {it|them}.",
		startAdvice+" If a broker is permanently lost, `firn broker drain "+s.id()+"` reassigns its replicas to other "+
			"brokers.")
	s = about(empty)
	j.find("brokers_unused", view.Notice, s, ids("broker", empty)+" {is|are} down, and {has|have} no replicas.",
		"Start {it|them}, or remove a broker with `firn broker unregister "+s.id()+"`.")
	if silent := slices.Sorted(maps.Keys(j.Silent)); len(silent) > 0 {
		j.find("brokers_silent", view.Warning, about(silent),
			fmt.Sprintf("%s {is|are} not responding to node %d%s, so {its|their} disks, uploads and groups are not checked.",
				ids("broker", silent), j.Node, because(j.Silent[silent[0]])),
			"If {it has|they have} just failed, other brokers take over in a few seconds. Otherwise check the network between "+
				"the nodes, and `inter.broker.listener.name`.")
	}
	j.staleMetadata()
	j.addresses()
	j.fetches()
}

func (j *judge) metadata() {
	if s, first := j.nodesWith(func(r *Report) bool { return r.Unwritable != "" }); first != nil {
		j.find("metadata_unwritable", view.Critical, s,
			ids("node", s.brokers)+" cannot write the metadata to disk"+because(first.Unwritable)+".",
			"Free space in `metadata.log.dir`, or raise the limit named in the node's log.")
	}
}

func (j *judge) certificates() {
	for _, level := range []struct {
		severity    string
		from, until time.Duration
	}{
		{view.Critical, math.MinInt64, certificateCritical}, {view.Warning, certificateCritical, certificateWarning},
		{view.Notice, certificateWarning, certificateNotice},
	} {
		s, soonest, where := &subject{}, level.until, ""
		for i := range j.Reports {
			for _, certificate := range j.Reports[i].Certificates {
				left := certificate.EndsAt.Sub(j.Now)
				if left < level.from || left >= level.until {
					continue
				}
				s.count++
				s.addBroker(j.Reports[i].Node)
				if left < soonest {
					soonest, where = left, fmt.Sprintf("listener %s on node %d", sanitized(certificate.Listener), j.Reports[i].Node)
				}
			}
		}
		what := "The certificate of " + where + " expires in " + span(soonest) + "."
		if soonest <= 0 {
			what = "The certificate of " + where + " expired " + span(-soonest) + " ago: new connections fail."
		}
		if s.count > 1 {
			what += fmt.Sprintf(" In total, %d certificates expire within %s, on %s.",
				s.count, span(level.until), ids("node", s.brokers))
		}
		j.find("certificates_ending", level.severity, s, what,
			"Replace the key store file with one that has a new certificate. A node reloads it within 10 seconds, without a "+
				"restart.")
	}
}

func (j *judge) releases() {
	running := map[string][]kafka.BrokerID{}
	for i := range j.Reports {
		release := sanitized(j.Reports[i].Release)
		running[release] = append(running[release], j.Reports[i].Node)
	}
	if len(running) > 1 {
		var texts []string
		for _, release := range slices.Sorted(maps.Keys(running)) {
			texts = append(texts, release+" on "+ids("node", running[release]))
		}
		j.find("releases_mixed", view.Notice, &subject{count: len(running)},
			"The nodes run different releases: "+strings.Join(texts[:min(len(texts), maxListed)], "; ")+".",
			"Upgrade the remaining nodes, one at a time.")
	}
}
