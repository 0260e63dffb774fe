package group

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

// groupLag is a group's total lag, or the reason why it is unknown. Both are nil for a group without offsets.
type groupLag struct {
	total *int64
	err   error
}

func (g *groupLag) add(lag int64) {
	if g.total == nil {
		g.total = new(int64)
	}
	*g.total += lag
}

// addLag adds the lag of all groups. Each broker gets a fixed number of requests, however many groups and topics there
// are. A lag that is partly unknown is left out, because the sum of the rest would look like good news.
func (l *groupList) addLag(client *cli.Session) error {
	var consumers, shares []string
	for _, group := range l.Groups {
		switch {
		case group.Type == typeShare:
			shares = append(shares, group.Group)
		case !kafka.IsImportPosition(group.Group): // its offsets are positions in files
			consumers = append(consumers, group.Group)
		}
	}
	lags := consumerLags(client, consumers)
	addShareLags(client, shares, lags)
	l.withLag = true
	var failed []error
	for i := range l.Groups {
		if group, lag := &l.Groups[i], lags[l.Groups[i].Group]; lag.err != nil {
			group.LagError = lag.err.Error()
			failed = append(failed, fmt.Errorf("group %s: %w", group.Group, lag.err))
		} else {
			group.Lag = lag.total
		}
	}
	if len(failed) == 0 {
		return nil
	}
	return cli.Partial(fmt.Errorf("the lag of %s is unknown, first error: %w", human.Count(len(failed), "group"),
		failed[0]))
}

func consumerLags(client *cli.Session, groups []string) map[string]groupLag {
	fetched := client.Admin.FetchManyOffsets(client.Ctx, groups...)
	var offsets cli.TopicOffsets
	if topics := fetched.CommittedPartitions().Topics(); len(topics) > 0 { // an empty list would request all topics
		offsets = cli.ListStartsAndEnds(client, topics)
	}
	lags := make(map[string]groupLag, len(groups))
	for _, name := range groups {
		group, found := fetched[name]
		lag := groupLag{err: cmp.Or(group.Err, cli.RequireInResponse(found))}
		group.Fetched.Each(func(o kadm.OffsetResponse) {
			behind := lagOf(&o.At, offsets.Start.Of(o.Topic, o.Partition), offsets.End.Of(o.Topic, o.Partition))
			switch {
			case o.Err != nil:
				lag.err = o.Err
			case o.At < 0, errors.Is(offsets.End[o.Topic][-1].Err, kerr.UnknownTopicOrPartition): // the topic was deleted
			case behind == nil:
				lag.err = fmt.Errorf("the end offset of %s-%d is unknown: see `firn topic describe`", o.Topic, o.Partition)
			default:
				lag.add(*behind)
			}
		})
		lags[name] = lag
	}
	return lags
}

// addShareLags does not use kadm, which discards a whole response if one group is not authorized.
func addShareLags(client *cli.Session, groups []string, lags map[string]groupLag) {
	if len(groups) == 0 {
		return
	}
	request := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, name := range groups {
		request.Groups = append(request.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
		lags[name] = groupLag{err: errors.New("its coordinator did not respond")}
	}
	for _, shard := range client.RequestSharded(client.Ctx, request) {
		if response, ok := shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse); ok && shard.Err == nil {
			for i := range response.Groups {
				lags[response.Groups[i].GroupID] = shareLag(&response.Groups[i])
			}
		}
	}
}

func shareLag(group *kmsg.DescribeShareGroupOffsetsResponseGroup) groupLag {
	lag := groupLag{err: kerr.ErrorForCode(group.ErrorCode)}
	for _, topic := range group.Topics {
		for _, p := range topic.Partitions {
			switch {
			case p.ErrorCode != 0:
				lag.err = kerr.ErrorForCode(p.ErrorCode)
			case p.StartOffset < 0:
			case p.Lag < 0:
				lag.err = fmt.Errorf("the broker reports no lag for %s-%d", topic.Topic, p.Partition)
			default:
				lag.add(p.Lag)
			}
		}
	}
	return lag
}
