package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// Load is uneven if the difference between two brokers is at least half the per-broker average, and at least the
	// minimum given here.
	minUnevenPartitions = 5
	minUnevenBytes      = 10 << 30
)

// survey holds the counts and problems found in one pass over all partitions in the metadata.
type survey struct {
	topics, partitions int // counts only the topics that the caller may describe
	leaders, replicas  map[kafka.BrokerID]int64

	offline, belowMinimum, underReplicated, oneRack, single, double, moving, blocked, throttled subject

	sees  func(string) bool
	racks map[kafka.BrokerID]string // rack of each broker that has one; nil unless there are several racks
	alive map[kafka.BrokerID]bool
}

func (j *judge) surveyPartitions() *survey {
	s := &survey{
		leaders: map[kafka.BrokerID]int64{}, replicas: map[kafka.BrokerID]int64{}, sees: j.sight.Topic,
		racks: map[kafka.BrokerID]string{}, alive: map[kafka.BrokerID]bool{},
	}
	racks := map[string]bool{}
	for _, broker := range j.Image.Brokers {
		s.alive[broker.ID] = !broker.Fenced
		if broker.Rack != nil {
			s.racks[broker.ID], racks[*broker.Rack] = *broker.Rack, true
		}
	}
	if len(racks) < 2 {
		s.racks = nil
	}
	for topic := range j.Image.Topics() {
		if s.sees(topic.Name) {
			s.topics, s.partitions = s.topics+1, s.partitions+len(topic.Partitions)
		}
		moving := s.moving.count
		for _, p := range topic.Partitions {
			s.lookAt(topic.Name, topic.Attached(), p)
		}
		if moving == s.moving.count && topic.Configs[leaderReplicas]+topic.Configs[followerReplicas] != "" {
			s.note(&s.throttled, topic.Name, nil)
		}
	}
	return s
}

func (s *survey) lookAt(topic string, attached bool, p *image.Partition) {
	s.leaders[p.Leader]++
	var room [8]kafka.BrokerID
	lacking := room[:0]
	for _, broker := range p.Replicas {
		s.replicas[broker]++
		if !slices.Contains(p.ISR, broker) && !slices.Contains(p.Adding, broker) {
			lacking = append(lacking, broker)
		}
	}
	switch {
	case p.Leader == kafka.NoBroker:
		s.note(&s.offline, topic, p.Replicas)
	case len(p.ISR) < p.Minimum():
		s.note(&s.belowMinimum, topic, lacking)
	case len(lacking) > 0:
		s.note(&s.underReplicated, topic, lacking)
	}
	switch {
	case p.Moving():
		s.note(&s.moving, topic, p.Adding)
		for i, broker := range p.Adding {
			if !s.alive[broker] && !slices.Contains(p.Removing, broker) {
				s.note(&s.blocked, topic, p.Adding[i:i+1])
				break
			}
		}
	case len(p.Replicas) == 1 && len(s.alive) > 1 && !attached:
		s.note(&s.single, topic, nil)
	case len(p.Replicas) > 1 && s.inOneRack(p.Replicas):
		s.note(&s.oneRack, topic, nil)
	case len(p.Replicas) == 2 && len(s.alive) > 2 && !attached:
		s.note(&s.double, topic, nil)
	}
}

func (s *survey) note(about *subject, topic string, brokers []kafka.BrokerID) {
	about.count++
	about.topics.add(topic, s.sees)
	for _, broker := range brokers {
		about.addBroker(broker)
	}
}

func (s *survey) inOneRack(replicas []kafka.BrokerID) bool {
	rack, has := s.racks[replicas[0]]
	return has && !slices.ContainsFunc(replicas[1:], func(other kafka.BrokerID) bool { return s.racks[other] != rack })
}

func (j *judge) partitions() {
	s := &j.survey.offline
	j.find("partitions_offline", view.Critical, s,
		s.of("partition")+" {has|have} no leader: clients cannot produce to or consume from {it|them}.", j.offlineAdvice(s))
	j.converted()
	s = &j.survey.belowMinimum
	j.find("partitions_below_min_isr", view.Critical, s,
		s.of("partition")+" {has|have} fewer in-sync replicas than `min.insync.replicas`: writes with acks=all are "+
			"rejected, and consumers get no new records.",
		j.bringBack(s)+" To accept fewer copies, run `firn topic alter "+s.topics.first("TOPIC")+
			" -c min.insync.replicas=N`.")
	s = &j.survey.underReplicated
	j.find("partitions_under_replicated", view.Warning, s,
		s.of("partition")+" {is|are} under-replicated, with out-of-sync replicas "+
			"on "+ids("broker", s.brokers)+".", j.bringBack(s))
	j.stalledReplication()
	j.stalls()
}

// bringBack returns advice on how to get a subject's replicas back in sync.
func (j *judge) bringBack(s *subject) string {
	down := slices.DeleteFunc(slices.Clone(s.brokers), func(id kafka.BrokerID) bool { return j.survey.alive[id] })
	if len(down) > 0 {
		return "Start " + ids("broker", down) + "."
	}
	return j.catchUpAdvice(s)
}

// The replication throttle settings. Topics list the replicas, and brokers set the rates.
const (
	leaderReplicas, followerReplicas = "leader.replication.throttled.replicas", "follower.replication.throttled.replicas"
	leaderRate, followerRate         = "leader.replication.throttled.rate", "follower.replication.throttled.rate"
)

func (j *judge) moves() {
	const giveUp = "`firn reassign cancel` reverts the reassignments."
	s := &j.survey.blocked
	j.find("moves_stuck", view.Warning, s,
		s.of("partition")+" cannot complete {its|their} reassignment, because a new replica is on a broker that is down.",
		"Start "+ids("broker", s.brokers)+". Alternatively, "+giveUp)
	s = j.topicsWith(func(r *Report) []Trouble { return r.StuckMoves })
	j.find("moves_stuck", view.Warning, s,
		s.of("new replica")+" on "+ids("broker", s.brokers)+" {has|have} made no progress for "+span(s.longest)+".",
		"Check the throttle with `firn reassign status`, and the broker's log. "+giveUp)
	s = &j.survey.moving
	j.find("moves", view.Notice, s, s.of("partition")+" {is|are} being reassigned to other brokers.",
		"`firn reassign status` shows the progress.")
	if !slices.ContainsFunc(j.Image.BrokerConfigNames(), func(name string) bool {
		configs := j.Image.BrokerConfig(name)
		return configs[leaderRate]+configs[followerRate] != ""
	}) || s.count > 0 {
		return
	}
	s = &j.survey.throttled
	j.find("throttles_left", view.Notice, s,
		"No reassignment is in progress, but replication is throttled for "+s.topics.text("topic")+
			": a replica that falls behind catches up slowly.",
		"If that is not intended, run `firn topic alter "+s.topics.first("TOPIC")+" --delete "+leaderReplicas+" --delete "+
			followerReplicas+"`{| for each topic}.")
}

func (j *judge) placement() {
	s := &j.survey.oneRack
	j.find("replicas_in_one_rack", view.Warning, s,
		s.of("partition")+" {has|have} all replicas in one rack, and {goes|go} offline if that rack fails.",
		"`firn reassign plan` shows how to spread the replicas over the racks, and `firn reassign execute` applies the plan.")
	s = &j.survey.single
	j.find("single_replicas", view.Notice, s,
		s.of("partition")+" {has|have} only one replica, and {goes|go} offline with {its broker|their brokers}.",
		j.addReplicas(s))
	s = &j.survey.double
	j.find("two_replicas", view.Notice, s,
		s.of("partition")+" {has|have} only two replicas: while one broker is down, writes either stop or have no "+
			"second copy.", j.addReplicas(s))
}

// addReplicas returns the command that gives the listed topics of a subject the default number of replicas.
func (j *judge) addReplicas(s *subject) string {
	topics := slices.DeleteFunc(slices.Clone(s.topics.shown), func(name string) bool { return !isPlain(name) })
	return fmt.Sprintf("`firn reassign execute %s --replicas %d` adds replicas.",
		cmp.Or(strings.Join(topics, " "), "TOPIC"), min(settings.ClusterReplicas, len(j.Image.Brokers)))
}

// load reports uneven load. It is skipped during reassignments and under-replication, when imbalance is expected.
func (j *judge) load() {
	if j.survey.moving.count > 0 || j.survey.underReplicated.count+j.survey.belowMinimum.count > 0 {
		return
	}
	var brokers []kafka.BrokerID
	for _, broker := range j.Image.AliveBrokers() {
		if !slices.Contains(j.Cordoned, broker.ID) {
			brokers = append(brokers, broker.ID)
		}
	}
	bytes := map[kafka.BrokerID]int64{}
	for i := range j.Reports {
		bytes[j.Reports[i].Node] = j.Reports[i].Bytes
	}
	if len(j.Silent) > 0 {
		clear(bytes)
	}
	for _, measure := range []struct {
		of    map[kafka.BrokerID]int64
		least int64
		text  func(int64) string
	}{
		{j.survey.replicas, minUnevenPartitions, func(n int64) string { return "has " + human.Count(int(n), "replica") }},
		{j.survey.leaders, minUnevenPartitions, func(n int64) string { return "leads " + human.Count(int(n), "partition") }},
		{bytes, minUnevenBytes, func(n int64) string { return "has " + human.Bytes(n) + " on disk" }},
	} {
		if low, high, uneven := extremes(brokers, measure.of, measure.least); uneven {
			j.find("load_uneven", view.Notice, about([]kafka.BrokerID{low, high}),
				fmt.Sprintf("The load is uneven: broker %d %s, and broker %d %s.", high, measure.text(measure.of[high]), low,
					measure.text(measure.of[low])),
				"`firn reassign plan` shows how to balance it, and `firn reassign execute` applies the plan.")
			return
		}
	}
}

// extremes returns the brokers with the lowest and the highest value in the map. uneven is true if their difference is
// no smaller than half the average, and no smaller than the argument least.
func extremes(brokers []kafka.BrokerID, of map[kafka.BrokerID]int64, least int64) (
	low, high kafka.BrokerID, uneven bool,
) {
	if len(brokers) < 2 {
		return 0, 0, false
	}
	low, high = brokers[0], brokers[0]
	var sum int64
	for _, broker := range brokers {
		sum += of[broker]
		if of[broker] < of[low] {
			low = broker
		} else if of[broker] > of[high] {
			high = broker
		}
	}
	return low, high, of[high]-of[low] >= max(least, sum/int64(2*len(brokers)))
}
