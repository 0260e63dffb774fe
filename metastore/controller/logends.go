package controller

import (
	"cmp"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// LogEnd is the end of a replica's log, which it reports so that the controller can elect the longest log.
type LogEnd struct {
	Partition kafka.TopicIDPartition
	Epoch     kafka.LeaderEpoch // the leader epoch of the last record, or −1 if the log is empty
	Offset    int64             // the log end offset
}

// LogEndReports holds the log ends that witnesses have reported, by partition and broker. A report is valid while the
// broker epoch and the leader epoch are unchanged.
type LogEndReports map[kafka.TopicIDPartition]map[kafka.BrokerID]logEndReport

type logEndReport struct {
	LogEnd
	brokerEpoch int64
	leaderEpoch kafka.LeaderEpoch // the partition's leader epoch at the time of the report
	since       int64             // the time of the first report, by the clock of Sessions
}

// Take records a broker's log ends, and forgets the partitions that have a leader.
func (t LogEndReports) Take(img *image.Image, broker kafka.BrokerID, epoch int64, ends []LogEnd, now int64) {
	for _, end := range ends {
		p, found := img.PartitionByID(end.Partition)
		if !found {
			continue
		}
		if t[end.Partition] == nil {
			t[end.Partition] = map[kafka.BrokerID]logEndReport{}
		}
		said := logEndReport{LogEnd: end, brokerEpoch: epoch, leaderEpoch: p.Epoch, since: now}
		if earlier, found := t[end.Partition][broker]; found && earlier.brokerEpoch == epoch &&
			earlier.leaderEpoch == p.Epoch {
			said.since = earlier.since
		}
		t[end.Partition][broker] = said
	}
	for tp := range t {
		if p, found := img.PartitionByID(tp); !found || p.Leader != kafka.NoBroker {
			delete(t, tp)
		}
	}
}

// MustReportLogEnd reports whether a broker must report its log end for a partition to the controller.
func MustReportLogEnd(p *image.Partition, broker kafka.BrokerID) bool {
	return p.Leader == kafka.NoBroker && slices.Contains(p.Witnesses, broker)
}

// ElectWitnesses returns changes that elect the witness with the longest log, for each leaderless partition for which
// enough witnesses have reported their log ends.
func (t LogEndReports) ElectWitnesses(img *image.Image, sessions *Sessions, now int64) []command.PartitionChange {
	var changes []command.PartitionChange
	for tp, given := range t {
		p, found := img.PartitionByID(tp)
		if !found || p.Leader != kafka.NoBroker {
			continue
		}
		var heard []kafka.BrokerID
		var latest int64
		for _, id := range p.Witnesses {
			serves, stays := standing(img, p, id)
			broker, _ := img.Broker(id)
			if said, has := given[id]; serves && stays && has && said.brokerEpoch == broker.Epoch &&
				said.leaderEpoch == p.Epoch {
				heard, latest = append(heard, id), max(latest, said.since)
			}
		}
		// Wait for live witnesses that have not reported yet: they make the election safer, and can stay in the ISR. A
		// witness that cannot open its log never reports, so wait at most one session timeout.
		expected := func(id kafka.BrokerID) bool {
			broker, known := img.Broker(id)
			return known && !broker.Stopping && broker.Serves(p.Directory(id)) && sessions.Alive(id, now) &&
				now < latest+sessions.timeout
		}
		if enough(p, heard) && !slices.ContainsFunc(except(p.Witnesses, heard), expected) {
			changes = append(changes, electLongest(tp, p, heard, given))
		}
	}
	slices.SortFunc(changes, func(a, b command.PartitionChange) int {
		return cmp.Or(slices.Compare(a.Partition.ID[:], b.Partition.ID[:]),
			cmp.Compare(a.Partition.Partition, b.Partition.Partition))
	})
	return changes
}

// enough reports whether the witnesses in heard suffice for a clean election, because at least one of them has every
// committed record.
func enough(p *image.Partition, heard []kafka.BrokerID) bool {
	return len(heard) > 0 && len(heard) == len(p.Witnesses) || vouched(p, common(heard, p.Restarted)) ||
		slices.ContainsFunc(except(heard, p.Restarted), p.CountsOn)
}

// longest returns the witness with the highest leader epoch and then the longest log. A log that retention has emptied
// has no epoch, but all offsets below its end were committed, so it wins over a log that ends earlier.
func longest(p *image.Partition, heard []kafka.BrokerID, given map[kafka.BrokerID]logEndReport) kafka.BrokerID {
	best := slices.MaxFunc(heard, func(a, b kafka.BrokerID) int {
		return cmp.Or(cmp.Compare(given[a].Epoch, given[b].Epoch), cmp.Compare(given[a].Offset, given[b].Offset),
			cmp.Compare(slices.Index(p.Replicas, b), slices.Index(p.Replicas, a)))
	})
	for _, id := range common(p.Replicas, heard) {
		if given[id].Epoch == kafka.NoLeaderEpoch && given[id].Offset > given[best].Offset {
			best = id
		}
	}
	return best
}

// electLongest returns the change that elects the witness with the longest log. Other in-sync, eligible or restarted
// witnesses join the ISR if their logs end at the same offset and leader epoch.
func electLongest(
	tp kafka.TopicIDPartition, p *image.Partition, heard []kafka.BrokerID, given map[kafka.BrokerID]logEndReport,
) command.PartitionChange {
	best := longest(p, heard, given)
	isr := slices.DeleteFunc(common(p.Replicas, heard), func(id kafka.BrokerID) bool {
		killed := p.CountsOn(id) || slices.Contains(p.Restarted, id)
		return id != best && (!killed || given[id].LogEnd != given[best].LogEnd)
	})
	return command.PartitionChange{
		Partition: tp, PartitionEpoch: p.PartitionEpoch, Leader: best, LeaderEpoch: p.Epoch + 1, ISR: isr,
		Witnesses: p.Witnesses,
	}
}
