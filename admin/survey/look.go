package survey

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/broker/quota"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// Cluster gives access to the cluster's metadata and brokers.
type Cluster struct {
	Image   func() *image.Image
	Brokers rpc.Brokers
}

// Look returns a new Look, for the queries needed to serve one API request.
func (c Cluster) Look() *Look { return &Look{Image: c.Image(), brokers: c.Brokers} }

// Look queries the brokers on behalf of one API request, using a fixed metadata image. Once a broker has failed a
// query, later queries skip it, and Silent lists it. A fenced broker counts as failed only if some partition has no
// leader.
type Look struct {
	Image *image.Image

	brokers rpc.Brokers
	silent  []int32
}

// Silent returns the sorted ids of the brokers that did not respond to a query, or responded with an error. The result
// is never nil.
func (l *Look) Silent() []int32 {
	silent := append([]int32{}, l.silent...)
	slices.Sort(silent)
	return silent
}

// Logs holds the log states that leaders have reported.
type Logs struct {
	logs    map[kafka.TopicIDPartition]*Log
	rates   map[kafka.TopicID]float64
	unknown Log
}

// Of returns a partition's log state. If none was reported, the offsets, size and timestamps are −1.
func (l *Logs) Of(topic kafka.TopicID, partition int32) *Log {
	if log := l.logs[kafka.TopicIDPartition{ID: topic, Partition: partition}]; log != nil {
		return log
	}
	return &l.unknown
}

// Rate returns the records per second produced to a topic during the last sampling interval (Step).
func (l *Logs) Rate(topic kafka.TopicID) float64 { return l.rates[topic] }

// AllLogs returns the log states of all partitions, as reported by their leaders.
func (l *Look) AllLogs(ctx context.Context, depth Depth) *Logs {
	return l.logs(ctx, logsQuestion{All: true, Depth: depth})
}

// Logs returns the log states of the given topics' partitions, as reported by their leaders.
func (l *Look) Logs(ctx context.Context, depth Depth, topics ...kafka.TopicID) *Logs {
	return l.logs(ctx, logsQuestion{Topics: topics, Depth: depth})
}

func (l *Look) logs(ctx context.Context, question logsQuestion) *Logs {
	answers, count := callAll(ctx, l, logsRPC, question), 0
	for _, answer := range answers {
		count += len(answer.Logs)
	}
	all := &Logs{
		logs: make(map[kafka.TopicIDPartition]*Log, count), rates: map[kafka.TopicID]float64{}, unknown: unknownLog(),
	}
	for _, answer := range answers {
		for i := range answer.Logs {
			log := &answer.Logs[i]
			// A former leader may still report the partition: keep the higher end offset.
			if other := all.logs[log.ID]; other == nil || other.End < log.End {
				all.logs[log.ID] = log
			}
		}
		for topic, rate := range answer.Rates {
			all.rates[topic] += rate
		}
	}
	return all
}

// Groups returns the groups with offsets in a topic, or all groups for "", sorted by name. It omits the groups that
// store an import's position. Call it before Logs, so that a fast group never appears ahead of the log end.
func (l *Look) Groups(ctx context.Context, topic string) []Group {
	return l.groups(ctx, groupsQuestion{Topic: topic})
}

// Offsets returns only the names and committed offsets of all groups that have offsets.
func (l *Look) Offsets(ctx context.Context) []Group { return l.groups(ctx, groupsQuestion{Bare: true}) }

// GroupsAndPositions returns all groups, including those that store an import's position.
func (l *Look) GroupsAndPositions(ctx context.Context) []Group {
	return l.askGroups(ctx, groupsQuestion{})
}

// IsPosition reports whether a group stores the position of an import or a replay.
func IsPosition(group Group) bool { return kafka.IsImportPosition(group.Name) }

func (l *Look) groups(ctx context.Context, question groupsQuestion) []Group {
	return slices.DeleteFunc(l.askGroups(ctx, question), IsPosition)
}

func (l *Look) askGroups(ctx context.Context, question groupsQuestion) []Group {
	all := slices.Concat(callAll(ctx, l, groupsRPC, question)...)
	slices.SortFunc(all, func(a, b Group) int { return strings.Compare(a.Name, b.Name) })
	// during a coordinator change, two brokers may report the same group
	return slices.CompactFunc(all, func(a, b Group) bool { return a.Name == b.Name })
}

// maxPlaces limits the offsets that Look.Stamps sends to one broker, because each may cost a disk read.
const maxPlaces = 10_000

// Stamps asks the leaders for the timestamps at the given offsets. The result omits unknown timestamps.
func (l *Look) Stamps(ctx context.Context, places []Place) map[Place]Stamp {
	led, seen := map[kafka.BrokerID][]Place{}, make(map[Place]bool, min(len(places), maxPlaces))
	for _, place := range places {
		p, found := l.Image.Partition(kafka.TopicPartition{Topic: place.Topic, Partition: place.Partition})
		if found && p.Leader != kafka.NoBroker && !seen[place] && len(led[p.Leader]) < maxPlaces {
			led[p.Leader], seen[place] = append(led[p.Leader], place), true
		}
	}
	stamps := make(map[Place]Stamp, len(seen))
	for _, answer := range callEach(ctx, l, stampsRPC, led) {
		for place, stamp := range answer {
			stamps[place] = stamp
		}
	}
	return stamps
}

// Nodes returns each responding broker's report of its disks and traffic.
func (l *Look) Nodes(ctx context.Context) []Node { return callAll(ctx, l, nodeRPC, true) }

// QuotaUses returns the clients' per-second quota usage in the last Step.
func (l *Look) QuotaUses(ctx context.Context) (uses []quota.Use) {
	for _, answer := range callAll(ctx, l, quotasRPC, true) {
		uses = append(uses, answer.Uses...)
	}
	return uses
}

// Denials returns the latest authorization failures of all brokers.
func (l *Look) Denials(ctx context.Context) []Denials {
	return callAll(ctx, l, denialsRPC, true)
}

// Seal rolls the active segments of a topic, and returns how many had records. It skips partitions without a leader.
func (l *Look) Seal(ctx context.Context, topic *image.Topic) (sealed int, err error) {
	requests := map[kafka.BrokerID]kafka.TopicID{}
	for _, p := range topic.Partitions {
		if p.Leader != kafka.NoBroker {
			requests[p.Leader] = topic.ID
		}
	}
	for _, result := range sealRPC.CallEach(ctx, l.brokers, requests) {
		sealed += result.Response
		if result.Err != nil {
			err = errors.Join(err, fmt.Errorf("broker %d: %w", result.Broker, result.Err))
		}
	}
	return sealed, err
}

func callAll[Request, Response any](ctx context.Context, l *Look, method rpc.Method[Request, Response], request Request,
) []Response {
	requests := map[kafka.BrokerID]Request{}
	for _, broker := range l.Image.Brokers {
		requests[broker.ID] = request
	}
	return callEach(ctx, l, method, requests)
}

func callEach[Request, Response any](ctx context.Context, l *Look, method rpc.Method[Request, Response],
	requests map[kafka.BrokerID]Request,
) (responses []Response) {
	for _, broker := range l.silent {
		delete(requests, kafka.BrokerID(broker))
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultTimeout)
	defer cancel()
	for _, result := range method.CallEach(ctx, l.brokers, requests) {
		switch err := result.Err; {
		case err == nil:
			responses = append(responses, result.Response)
		// A fenced broker is reported only if some partition has no leader. Otherwise other brokers have taken over its
		// partitions.
		case !errors.Is(err, rpc.ErrFenced) || l.Image.Counts().Leaderless > 0:
			l.silent = append(l.silent, int32(result.Broker))
		}
	}
	return responses
}
