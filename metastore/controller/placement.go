package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// MaxPartitionsPerRequest limits the partitions that one request can add to a topic, as in Kafka. Each partition costs
// file descriptors and memory on every replica, and a mistyped number must not take the cluster down.
const MaxPartitionsPerRequest = 10_000

// Placement assigns replicas for new topics and partitions. It is stateless.
type Placement struct{}

// Place assigns the replicas of a topic's new partitions, numbered from first. Leaders are assigned round robin over
// the available brokers, from a different start for each topic. Followers rotate too, shifted by one after each round
// of leaders. A rack gets a second replica only when every rack has one. A fenced or stopping broker is expected back,
// and becomes a follower if it is needed to reach the replication factor or to cover a rack.
func (Placement) Place(
	img *image.Image, first, partitions int32, replicationFactor int16,
) ([]command.NewPartition, error) {
	if err := checkCount(int(partitions)); err != nil {
		return nil, err
	}
	var serving, away []*image.Broker
	candidates := uncordoned(img, int(replicationFactor))
	allUnhealthy := !slices.ContainsFunc(candidates, isHealthy)
	for _, broker := range candidates {
		if mayLead(broker) && (allUnhealthy || !broker.Unhealthy()) {
			serving = append(serving, broker)
		} else {
			away = append(away, broker)
		}
	}
	switch {
	case replicationFactor < 1 || int(replicationFactor) > len(img.Brokers):
		return nil, fmt.Errorf("replication factor %d is not possible with %d brokers: %w",
			replicationFactor, len(img.Brokers), kafka.InvalidReplicationFactor)
	case int(replicationFactor) > len(candidates):
		return nil, fmt.Errorf("replication factor %d is not possible: only %d brokers have a log directory that is not in "+
			"cordoned.log.dirs: %w", replicationFactor, len(candidates), kafka.InvalidReplicationFactor)
	case len(serving) == 0:
		return nil, fmt.Errorf("all brokers are fenced or shutting down: %w", kafka.InvalidReplicationFactor)
	}
	serving = alternateRacks(serving)
	directories := newDirectories(img)
	placed := make([]command.NewPartition, partitions)
	for i := range placed {
		turn := img.TopicCount() + int(first) + i
		placed[i] = directories.assign(pickReplicas(serving, away, turn, int(replicationFactor)))
	}
	return placed, nil
}

// mayLead reports whether a broker may be given new leaderships.
func mayLead(broker *image.Broker) bool { return !broker.Fenced && !broker.Stopping }

// Assign validates a client's replica assignment and chooses the log directories. brokers[i] are the replicas of the
// i-th new partition.
func (Placement) Assign(img *image.Image, brokers [][]kafka.BrokerID) ([]command.NewPartition, error) {
	if err := checkCount(len(brokers)); err != nil {
		return nil, err
	}
	directories := newDirectories(img)
	placed := make([]command.NewPartition, len(brokers))
	for i, replicas := range brokers {
		if err := checkAssignment(img, replicas, len(brokers[0])); err != nil {
			return nil, fmt.Errorf("new partition %d: %w", i, err)
		}
		placed[i] = directories.assign(slices.Clone(replicas))
	}
	return placed, nil
}

func checkCount(partitions int) error {
	switch {
	case partitions < 1:
		return fmt.Errorf("invalid number of new partitions %d: at least one is required: %w",
			partitions, kafka.InvalidPartitions)
	case partitions > MaxPartitionsPerRequest:
		return fmt.Errorf("%d new partitions exceed the limit of %d for one request: %w",
			partitions, MaxPartitionsPerRequest, kafka.PolicyViolation)
	}
	return nil
}

func checkAssignment(img *image.Image, replicas []kafka.BrokerID, replicationFactor int) error {
	if err := checkReplicas(img, replicas); err != nil {
		return err
	}
	if len(replicas) != replicationFactor {
		return fmt.Errorf("%d replicas, but the first partition has %d: %w",
			len(replicas), replicationFactor, kafka.InvalidReplicaAssignment)
	}
	if !slices.ContainsFunc(replicas, func(id kafka.BrokerID) bool {
		broker, _ := img.Broker(id)
		return mayLead(broker)
	}) {
		return fmt.Errorf("the brokers %v are all fenced or shutting down: %w", replicas, kafka.InvalidReplicaAssignment)
	}
	return checkOpen(img, replicas)
}

// checkReplicas rejects an invalid replica list. Fenced brokers are allowed, because they are expected back.
func checkReplicas(img *image.Image, replicas []kafka.BrokerID) error {
	if len(replicas) == 0 {
		return fmt.Errorf("no broker is listed, but at least one is required: %w", kafka.InvalidReplicaAssignment)
	}
	for i, replica := range replicas {
		if _, known := img.Broker(replica); !known {
			return fmt.Errorf("broker %d is not registered: %w", replica, kafka.InvalidReplicaAssignment)
		}
		if slices.Contains(replicas[:i], replica) {
			return fmt.Errorf("broker %d is listed twice: %w", replica, kafka.InvalidReplicaAssignment)
		}
	}
	return nil
}

// alternateRacks orders brokers so that neighbours are in different racks as far as possible: the first of each rack,
// then the second of each, and so on. Brokers without a rack share the rack "".
func alternateRacks(brokers []*image.Broker) []*image.Broker {
	seen := make(map[string]int)
	round := make(map[kafka.BrokerID]int, len(brokers))
	for _, broker := range brokers {
		round[broker.ID] = seen[rackOf(broker)]
		seen[rackOf(broker)]++
	}
	ordered := slices.Clone(brokers)
	slices.SortFunc(ordered, func(a, b *image.Broker) int {
		return cmp.Or(
			cmp.Compare(round[a.ID], round[b.ID]), cmp.Compare(rackOf(a), rackOf(b)), cmp.Compare(a.ID, b.ID))
	})
	return ordered
}

func rackOf(broker *image.Broker) string {
	if broker.Rack == nil {
		return ""
	}
	return *broker.Rack
}

// pickReplicas chooses count brokers for one partition, the leader first. The leader comes from brokers; followers may
// also come from away, the unavailable brokers. turn is the round-robin position.
func pickReplicas(brokers, away []*image.Broker, turn, count int) []kafka.BrokerID {
	leader := brokers[turn%len(brokers)]
	others := make([]*image.Broker, 0, len(brokers)-1+len(away))
	for i := range len(brokers) - 1 {
		shift := (turn/len(brokers) + i) % (len(brokers) - 1)
		others = append(others, brokers[(turn+1+shift)%len(brokers)])
	}
	for i := range away {
		others = append(others, away[(turn+i)%len(away)])
	}
	return spread([]kafka.BrokerID{leader.ID}, map[string]int{rackOf(leader): 1}, others, count)
}

// spread extends replicas to count brokers from others, across as many racks as possible. racks counts the replicas in
// each rack.
func spread(replicas []kafka.BrokerID, racks map[string]int, others []*image.Broker, count int) []kafka.BrokerID {
	for len(replicas) < count {
		next := 0
		for i, broker := range others {
			if racks[rackOf(broker)] < racks[rackOf(others[next])] {
				next = i
			}
		}
		replicas = append(replicas, others[next].ID)
		racks[rackOf(others[next])]++
		others = slices.Delete(others, next, next+1)
	}
	return replicas
}

// directories assigns new replicas to log directories. On each broker it picks the uncordoned directory with the fewest
// replicas.
type directories struct {
	image *image.Image
	added map[kafka.UUID]int // replicas assigned to each directory, in addition to those in the image
}

func newDirectories(img *image.Image) *directories {
	return &directories{image: img, added: map[kafka.UUID]int{}}
}

func (d *directories) used(id kafka.UUID) int { return d.image.ReplicasIn(id) + d.added[id] }

func (d *directories) assign(replicas []kafka.BrokerID) command.NewPartition {
	partition := command.NewPartition{Replicas: replicas, Directories: make([]kafka.UUID, len(replicas))}
	for i, replica := range replicas {
		broker, _ := d.image.Broker(replica)
		choice := d.image.OpenDirectories(broker)
		if len(choice) == 0 { // All directories are cordoned, but a replica that is rebuilt on this broker still needs one.
			choice = broker.Directories
		}
		if len(choice) > 0 {
			partition.Directories[i] = slices.MinFunc(choice, func(a, b kafka.UUID) int {
				return cmp.Compare(d.used(a), d.used(b))
			})
			d.added[partition.Directories[i]]++
		}
	}
	return partition
}
