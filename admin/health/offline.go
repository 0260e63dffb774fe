package health

import (
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

// Search is the result of a broker's search of its log directories for records of partitions without a leader.
type Search struct {
	// Found lists the topics with records that are on the broker's disks but are not served. Each Reason is the path of
	// one such log.
	Found []Trouble
}

// offlineAdvice returns the advice for partitions without a leader. It suggests an unclean election, which discards
// records, only after every broker with a replica has searched all its log directories and found no records.
func (j *judge) offlineAdvice(offline *subject) string {
	const lost = "see \"When a disk is lost\" in docs/guides/troubleshooting.md."
	if s := j.topicsWith(func(r *Report) []Trouble { return r.Converting }); s.count > 0 {
		return "The unclean election of " + s.of("partition") + " waits on " + ids("broker", s.brokers) + " until the " +
			"records of the continuous backup are converted" + because(s.example.Reason) + ". If that node stops first, or " +
			"is a dedicated controller that cannot reach the transaction coordinators, run `firn cluster elect-leaders " +
			s.topics.first("TOPIC") + " --unclean`."
	}
	found := j.topicsWith(func(r *Report) []Trouble {
		if r.Search == nil {
			return nil
		}
		return r.Search.Found
	})
	if found.count > 0 {
		return "Do not run an unclean election yet: records of " + found.topics.text("topic") + " are on the disks of " +
			ids("broker", found.brokers) + " and are not served" + because(found.example.Reason) +
			". The broker's log has the cause, and `firn log verify PATH` checks them. To discard them, " + lost
	}
	unsearched := slices.DeleteFunc(slices.Clone(offline.brokers), func(id kafka.BrokerID) bool {
		return slices.ContainsFunc(j.Reports, func(r Report) bool {
			return r.Node == id && r.Search != nil && !slices.ContainsFunc(r.Disks, func(d Disk) bool { return d.Failed })
		})
	})
	if len(unsearched) > 0 {
		return "Start or repair " + ids("broker", unsearched) + ", whose disks may hold the only copy of some records. If " +
			"these disks are permanently lost, " + lost
	}
	return "Check that no disk of " + ids("broker", offline.brokers) + " is unmounted or missing from `log.dirs`: their " +
		"log directories hold no other copy. If the records are permanently lost, `firn cluster elect-leaders " +
		offline.topics.first("TOPIC") + " --unclean` elects another replica, and discards the records that neither it, the " +
		"remote segments nor the continuous backup has."
}

func (j *judge) converted() {
	s := j.topicsWith(func(r *Report) []Trouble { return r.Converted })
	var partitions []string
	for i := range j.Reports {
		partitions = append(partitions, j.Reports[i].ConvertedPartitions...)
	}
	s.count -= len(partitions) - len(slices.Compact(slices.Sorted(slices.Values(partitions))))
	what := s.of("partition") + " had an unclean election with the continuous backup"
	guessed := j.topicsWith(func(r *Report) []Trouble {
		return slices.DeleteFunc(slices.Clone(r.Converted), func(t Trouble) bool { return t.Amount == 0 })
	})
	if guessed.count > 0 {
		what += ". It aborted " + human.Count(int(guessed.amount), "transaction") + " that may be committed in other " +
			"partitions"
		s.example = guessed.example
	}
	j.find("partitions_from_backup", view.Notice, s, what+because(s.example.Reason)+".",
		"Records after the last restore point are lost, unless the new leader had them. Restart idempotent producers "+
			"that stop with a sequence error because they had written such records. The log of "+
			ids("broker", s.brokers)+" has the offsets of each partition. This notice ends after an hour.")
}

// offlineLogAdvice returns the advice for offline or corrupt logs. It promises a repair from another replica only for
// topics that have one.
func (j *judge) offlineLogAdvice() string {
	replicated := false
	single := j.topicsWith(func(r *Report) []Trouble {
		return slices.DeleteFunc(slices.Clone(r.Offline), func(t Trouble) bool {
			only, shared := j.replicaKinds(t.Name, r.Node)
			replicated = replicated || shared || !only
			return !only || slices.Contains(r.Replaceable, t.Name)
		})
	})
	backedUp := j.topicsWith(func(r *Report) []Trouble {
		return slices.DeleteFunc(slices.Clone(r.Offline), func(t Trouble) bool {
			return !slices.Contains(r.Replaceable, t.Name)
		})
	})
	var advice []string
	if backedUp.count > 0 {
		advice = append(advice, "There is no other replica of "+backedUp.topics.text("topic")+". The broker's log has the "+
			"cause. If you can repair the files or put them back, do so and restart the broker. Otherwise `firn cluster "+
			"elect-leaders "+backedUp.topics.first("TOPIC")+" --unclean` brings back the records of the continuous backup, "+
			"and sets the files aside, which may have newer ones.")
	}
	if single.count > 0 {
		advice = append(advice, "There is no other replica from which to repair "+single.topics.text("topic")+". "+
			"The broker's log has the cause, and `firn log verify PATH` finds the damage. Put the file back from a backup, "+
			"and restart the broker. Without a backup, see \"If no copy is intact\" in docs/guides/repair.md. Only a "+
			"segment that is already uploaded is repaired automatically.")
	}
	if replicated {
		advice = append(advice, "A replicated log is repaired automatically from the bucket or another replica. The latter "+
			"waits until the ISR is larger than `min.insync.replicas` and the disk has room for a second copy. "+
			"`firn broker scrub` lists the corrupt segments. If this is the last in-sync replica, run "+
			"`firn log verify PATH` to find the problem.")
	}
	return strings.Join(advice, " ")
}

// replicaKinds reports whether a broker has the only replica of a partition of a topic, and whether it has one of
// several. A Report names only the topics of offline logs, not their partitions.
func (j *judge) replicaKinds(name string, broker kafka.BrokerID) (only, shared bool) {
	topic, exists := j.Image.Topic(name)
	if !exists {
		return false, false
	}
	for _, p := range topic.Partitions {
		if slices.Contains(p.Replicas, broker) {
			only, shared = only || len(p.Replicas) == 1, shared || len(p.Replicas) > 1
		}
	}
	return only, shared
}
