package reassign

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// Survey is a snapshot of a cluster's brokers, partitions, log directories and running reassignments.
type Survey struct {
	Registered []Broker         // sorted by id
	Cordoned   []kafka.BrokerID // may include unregistered brokers
	// Partitions is sorted by topic and partition. A partition that is being reassigned is listed with its target
	// replicas.
	Partitions []balance.Partition
	// Hidden is not nil if the survey lacks a topic that the user is not authorized to describe, or if checking for such
	// topics failed.
	Hidden error

	moving moves
	disks  disks
}

// Broker is a registered broker.
type Broker struct {
	ID             kafka.BrokerID
	Address, Rack  string
	Away, Cordoned bool
	// UsedBytes is the size of the broker's logs, and FreeBytes its free disk space. They are nil if not reported.
	UsedBytes, FreeBytes *int64
}

// Survey takes a snapshot of the cluster. It leaves the partition sizes unset; call Weigh to fill them in.
func (c *Client) Survey() (*Survey, error) {
	s := &Survey{disks: c.disks(nil)}
	cluster, err := c.ofCluster()
	if err != nil {
		return nil, err
	}
	s.Cordoned = settings.ParseBrokerIDs[kafka.BrokerID](cluster[settings.CordonedBrokers])
	if s.Registered, err = c.registered(s); err != nil {
		return nil, err
	}
	if s.moving, err = c.underWay(); err != nil {
		return nil, err
	}
	placed, err := c.placed(nil)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.SortedFunc(maps.Keys(placed), kafka.TopicPartition.Compare) {
		p := placed[id]
		if move, is := s.moving[id]; is {
			p.Replicas = move.To
		}
		s.Partitions = append(s.Partitions, p)
	}
	s.Hidden = c.hidden(s)
	return s, nil
}

func (c *Client) registered(s *Survey) ([]Broker, error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	response, err := ask(c, request, func(r *kmsg.DescribeClusterResponse) error {
		return cli.ResponseError(r.ErrorCode, r.ErrorMessage)
	})
	if err != nil {
		return nil, fmt.Errorf("list the brokers: %w", err)
	}
	var brokers []Broker
	for _, described := range response.Brokers {
		b := Broker{
			ID: kafka.BrokerID(described.NodeID), Address: net.JoinHostPort(described.Host, strconv.Itoa(int(described.Port))),
			Rack: *cmp.Or(described.Rack, new(string)), Away: described.IsFenced,
			Cordoned: slices.Contains(s.Cordoned, kafka.BrokerID(described.NodeID)),
		}
		if dirs, told := s.disks.dirs[described.NodeID]; told {
			b.UsedBytes, b.FreeBytes = new(dirs.Size()), new(int64)
			dirs.Each(func(dir kadm.DescribedLogDir) { *b.FreeBytes += max(dir.UsableBytes, 0) })
		}
		brokers = append(brokers, b)
	}
	slices.SortFunc(brokers, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	return brokers, nil
}

// hidden returns an error if a topic in the brokers' log directories is missing from the metadata because the user is
// not authorized to describe it.
func (c *Client) hidden(s *Survey) error {
	unknown := map[string]bool{}
	for at := range s.disks.replicas {
		if s.partition(at.partition) == nil {
			unknown[at.partition.Topic] = true
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	topics, err := c.metadata(cli.SortedKeys(unknown))
	for _, topic := range topics {
		if topic.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			return fmt.Errorf("not authorized to describe topic %s, so its replicas are not counted: %w", *topic.Topic,
				kerr.TopicAuthorizationFailed)
		}
	}
	return err
}

// Broker returns the registered broker with the given id, or nil if there is none.
func (s *Survey) Broker(id kafka.BrokerID) *Broker {
	if at := slices.IndexFunc(s.Registered, func(b Broker) bool { return b.ID == id }); at >= 0 {
		return &s.Registered[at]
	}
	return nil
}

// partition returns the partition with the given id, or nil if there is none.
func (s *Survey) partition(id kafka.TopicPartition) *balance.Partition {
	at, found := slices.BinarySearchFunc(s.Partitions, id, func(p balance.Partition, id kafka.TopicPartition) int {
		return p.ID.Compare(id)
	})
	if !found {
		return nil
	}
	return &s.Partitions[at]
}

// Held counts the replicas of each broker, including those being added or removed.
func (s *Survey) Held() map[kafka.BrokerID]int {
	held := map[kafka.BrokerID]int{}
	for _, p := range s.Partitions {
		replicas := p.Replicas
		if move, is := s.moving[p.ID]; is {
			replicas = slices.Concat(move.From, move.Added())
		}
		for _, id := range replicas {
			held[id]++
		}
	}
	return held
}

// Weigh fills in the partition sizes. It fails if a leader has not reported them, because the plan depends on them.
func (c *Client) Weigh(s *Survey) error {
	var stored []string
	for i := range s.Partitions {
		p := &s.Partitions[i]
		if _, told := s.disks.dirs[int32(p.Leader)]; !told && p.Leader != kafka.NoBroker {
			return fmt.Errorf("get partition sizes from broker %d: %w", p.Leader,
				cmp.Or(cli.BrokerFailure(s.disks.err), cli.ErrIncompleteResponse))
		}
		for _, id := range p.Replicas {
			p.Size.Most = max(p.Size.Most, s.disks.replicas[replica{p.ID, id}].Size)
		}
		if p.Size.Bytes = s.disks.replicas[replica{p.ID, p.Leader}].Size; p.Size.Bytes > 0 {
			stored = append(stored, p.ID.Topic)
		}
	}
	tiered := c.offsets(s, slices.Compact(stored), c.Admin.ListLatestRemoteOffsets,
		func(size *balance.Size, last int64) { size.RemoteEnd = last + 1 })
	c.offsets(s, tiered, c.Admin.ListStartOffsets, func(size *balance.Size, at int64) { size.Start = at })
	c.offsets(s, tiered, c.Admin.ListLocalLogStartOffsets, func(size *balance.Size, at int64) { size.LocalStart = at })
	c.offsets(s, tiered, c.Admin.ListEndOffsets, func(size *balance.Size, at int64) { size.End = at })
	return context.Cause(c.Ctx)
}

// offsets calls list for the topics, and take for each partition that returned an offset. It returns the topics of
// those partitions. Errors are ignored: without offsets, the plan assumes that a partition must be copied in full.
func (c *Client) offsets(s *Survey, topics []string,
	list func(context.Context, ...string) (kadm.ListedOffsets, error), take func(*balance.Size, int64),
) []string {
	if len(topics) == 0 {
		return nil // an empty list would select all topics
	}
	listed, _ := list(c.Ctx, topics...)
	having := map[string]bool{}
	listed.Each(func(one kadm.ListedOffset) {
		p := s.partition(kafka.TopicPartition{Topic: one.Topic, Partition: one.Partition})
		if p != nil && one.Err == nil && one.Offset >= 0 {
			take(&p.Size, one.Offset)
			having[one.Topic] = true
		}
	})
	return cli.SortedKeys(having)
}

// replica is a partition on a broker.
type replica struct {
	partition kafka.TopicPartition
	broker    kafka.BrokerID
}

// disks holds the brokers' DescribeLogDirs results.
type disks struct {
	dirs     kadm.DescribedAllLogDirs
	replicas map[replica]kadm.DescribedLogDirPartition
	futures  map[replica]kadm.DescribedLogDirPartition // replicas moving to another directory
	err      error                                     // why some brokers are missing
}

// disks sends DescribeLogDirs to all brokers, for the given partitions or, if there are none, for all partitions.
func (c *Client) disks(partitions []kafka.TopicPartition) disks {
	var wanted kadm.TopicsSet
	for _, p := range partitions {
		wanted.Add(p.Topic, p.Partition)
	}
	d := disks{
		replicas: map[replica]kadm.DescribedLogDirPartition{}, futures: map[replica]kadm.DescribedLogDirPartition{},
	}
	d.dirs, d.err = c.Admin.DescribeAllLogDirs(c.Ctx, wanted)
	for _, dirs := range d.dirs {
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			at := replica{kafka.TopicPartition{Topic: p.Topic, Partition: p.Partition}, kafka.BrokerID(p.Broker)}
			if p.IsFuture {
				d.futures[at] = p
			} else {
				d.replicas[at] = p
			}
		})
	}
	return d
}

// copied returns the bytes that a move's new replicas have received.
func (d disks) copied(move balance.Move) (bytes int64) {
	for _, id := range move.Added() {
		bytes += min(d.replicas[replica{move.Partition, id}].Size, move.Tail)
	}
	return bytes
}
