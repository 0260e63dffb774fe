package replica

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/datadriven"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// TestReplicas plays all replicas of a partition, message by message. "on=2" says which brokers a step is for: all, if
// none is named. After each step the logs are printed: records with their leader epochs, and "|" at the high watermark.
// Besides the steps of TestLeader there are:
//
//	copy on=2 [unanswered]            a fetch from whom the broker takes for its leader
//	flush on=2
//	crash on=2 [power] [unregistered] it starts again, and needs metadata
//	register on=2                     with the next metadata
func TestReplicas(t *testing.T) {
	datadriven.Walk(t, "testdata/replicas", func(t *testing.T, path string) {
		synctest.Test(t, func(t *testing.T) {
			all := replicasPlay{}
			defer func() {
				for _, p := range all {
					p.stop()
				}
			}()
			datadriven.RunTest(t, path, all.step)
		})
	})
}

type replicasPlay map[kafka.BrokerID]*leaderPlay

func (all replicasPlay) step(t *testing.T, d *datadriven.TestData) string {
	arguments := &leaderPlay{t: t, d: d}
	for _, id := range arguments.ids("replicas", nil) {
		if all[id] == nil {
			all[id] = newBrokerPlay(t, id, vfs.NewMem())
		}
	}
	var out strings.Builder
	everybody := slices.Sorted(maps.Keys(all))
	for _, id := range arguments.ids("on", everybody) {
		switch p := all[id]; d.Cmd {
		case "copy":
			p.failed("the fetch", all.fetchFor(id, d))
		case "flush":
			p.failed("the flush", p.partition().log.Flush())
		case "crash":
			all.crash(id, d)
		case "register":
			p.registered = true
		default:
			out.WriteString(p.step(t, d))
		}
	}
	for _, id := range everybody {
		out.WriteString(all[id].heard())
	}
	for _, id := range everybody {
		fmt.Fprintf(&out, "%d:%s\n", id, all[id].records())
	}
	return out.String()
}

func (all replicasPlay) crash(id kafka.BrokerID, d *datadriven.TestData) {
	before := all[id]
	disk := before.disk.KillClone()
	if d.HasArg("power") {
		disk = before.disk.CrashCloneStrict()
	}
	all[id] = newBrokerPlay(before.t, id, disk)
	all[id].topic, all[id].registered = before.topic, !d.HasArg("unregistered")
	before.stop()
}

// fetchFor does what the fetcher and the leader's handler do.
func (all replicasPlay) fetchFor(id kafka.BrokerID, d *datadriven.TestData) error {
	follower := all[id]
	next, err := follower.partition().NextFetch()
	if err != nil {
		return err
	}
	leader := all[next.Leader]
	result := leader.manager.Fetch(leader.t.Context(),
		FetchParams{MaxBytes: 1 << 20, Follower: &Follower{ID: id, Epoch: int64(id)}},
		[]FetchPartition{{
			Partition: leader.partition(), Offset: next.Offset, MaxBytes: 1 << 20,
			CurrentLeaderEpoch: next.Epoch, LastFetchedEpoch: next.LastEpoch,
		}}, nil).Results()[0]
	defer result.Release()
	if d.HasArg("unanswered") {
		return nil
	}
	if result.Diverging != nil {
		leader.say("epoch %d ended at %d", result.Diverging.Epoch, result.Diverging.EndOffset)
	}
	return follower.partition().TakeFetched(next.Epoch, Fetched{
		Err: result.Err, Records: leader.bytesOf(result.Region), Diverging: result.Diverging,
		HighWatermark: result.HighWatermark, LogStartOffset: result.LogStartOffset,
	})
}

// records prints a log whose batches have one record each.
func (p *leaderPlay) records() string {
	log := p.logs.Logs()[0]
	read, err := log.Read(storage.ReadRequest{MaxBytes: 1 << 20, UpTo: log.EndOffset()})
	if err != nil {
		p.t.Fatal(err)
	}
	result := FetchResult{Region: read.Region}
	defer result.Release()
	var words []string
	var records record.Iterator
	for rest := p.bytesOf(read.Region); len(rest) > 0; {
		var batch record.Batch
		if batch, rest, err = record.Next(rest); err != nil || records.Reset(batch) != nil || !records.Next() {
			p.t.Fatalf("no record behind %v: %v", words, err)
		}
		words = append(words, fmt.Sprintf(" %s%d", records.Record().Value, batch.LeaderEpoch()))
	}
	return strings.Join(slices.Insert(words, int(log.HighWatermark()), " |"), "")
}
