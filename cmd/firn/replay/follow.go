package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/group"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

const (
	// The group is polled after a twentieth of the time for which the replay has waited, within these limits.
	shortestPoll, longestPoll = 10 * time.Millisecond, time.Second
	// pollTimeout limits one request about the group, so that the replay keeps reporting during an outage.
	pollTimeout = 10 * time.Second
	// A group that does not advance is reported after firstReport, and then at most every reportInterval.
	firstReport, reportInterval = 30 * time.Second, time.Minute
)

// follower watches the committed offsets of the group that --pace-group names.
type follower struct {
	client *cli.Session
	name   string
	topics []string

	offsets  map[kafka.TopicPartition]int64
	failure  error     // of the last poll
	lag      int64     // behind the awaited commit, in all partitions
	moved    time.Time // when that lag last fell, or the replay began to wait
	reported time.Time
}

// follow connects to the target cluster, and fails if the group's offsets cannot be read.
func (j *job) follow() (*follower, error) {
	brokers := *j.brokers
	brokers.UnreachableTimeout = 0 // an outage is reported, and fails the replay's next commit
	client, err := brokers.Connect(j.ctx)
	if err != nil {
		return nil, err
	}
	f := &follower{client: client, name: j.paceGroup, topics: j.targets()}
	if err := f.poll(); err != nil {
		client.Close()
		return nil, err
	}
	return f, nil
}

// poll reads the group's offsets. It returns only errors that waiting will not cure. Offsets of a transaction that is
// still open are not returned, so an exactly-once job needs no special treatment.
func (f *follower) poll() error {
	client := f.client.Within(pollTimeout)
	defer client.Cancel(nil)
	fetched, err := cli.RetryCoordinator(client, func() (kadm.OffsetResponses, error) {
		return client.Admin.FetchOffsets(client.Ctx, f.name)
	})
	offsets := map[kafka.TopicPartition]int64{}
	for _, topic := range f.topics {
		for partition, offset := range fetched[topic] {
			err = cmp.Or(err, offset.Err)
			if offset.At >= 0 {
				offsets[kafka.TopicPartition{Topic: topic, Partition: partition}] = offset.At
			}
		}
	}
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	f.failure = err
	if err == nil {
		f.offsets = offsets
	}
	switch code, isKafka := errors.AsType[*kerr.Error](err); {
	case f.client.Ctx.Err() != nil:
		return context.Cause(f.client.Ctx)
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return fmt.Errorf("--pace-group needs the Describe permission on group %s: %w", f.name, err)
	case isKafka && !code.Retriable:
		return fmt.Errorf("read the offsets of group %s: %w", f.name, err)
	}
	return nil
}

// state describes the group, and reports whether it has members.
func (f *follower) state() (text string, active bool) {
	client := f.client.Within(pollTimeout)
	defer client.Cancel(nil)
	switch state, members, err := group.State(client, f.name); {
	case errors.Is(err, kerr.GroupIDNotFound):
		return "does not exist", false
	case err != nil:
		return "cannot be described (" + cli.ErrorLine(client.Ctx, err) + ")", false
	default:
		return fmt.Sprintf("is %s with %s", state, human.Count(members, "member")), members > 0
	}
}

// report describes a group that has not advanced for long, if that is due. awaited is the commit that it has to pass.
func (f *follower) report(awaited commit, eventTime int64, now time.Time) string {
	partition, lag := awaited.lag(f.offsets)
	if lag < f.lag { // other offsets may advance over the records of other producers
		f.moved = now
	}
	f.lag = lag
	if now.Sub(f.moved) < firstReport || now.Sub(f.reported) < reportInterval {
		return ""
	}
	f.reported = now
	text := fmt.Sprintf("waiting for group %s at event time %s: ", f.name, cli.TimeText(eventTime))
	if f.failure != nil {
		return text + "reading its offsets failed: " + cli.ErrorLine(f.client.Ctx, f.failure)
	}
	at := "has no committed offset"
	if offset, found := f.offsets[partition]; found {
		at = fmt.Sprint("is at offset ", offset)
	}
	state, _ := f.state()
	return text + fmt.Sprintf("it has not advanced for %s, and %s; its slowest partition is %d of topic %s, where it "+
		"%s and must reach %d", roughly(now.Sub(f.moved)), state, partition.Partition, partition.Topic, at,
		awaited.ends[partition])
}
