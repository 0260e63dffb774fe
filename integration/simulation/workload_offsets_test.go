//go:build integration

package simulation

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/internal/kafka"
)

// offsetCommits commits rising offsets for a group without members. An offset that was acknowledged never goes back.
func offsetCommits(a *actor) {
	c := &committer{acknowledged: -1}
	a.committer = c
	a.work(func(a *actor) {
		admin := a.admin()
		defer admin.Close()
		for ; !a.over(); time.Sleep(upTo(a.random, time.Second)) {
			c.commit(a, admin)
			if a.random.IntN(3) == 0 {
				_ = c.check(a, admin) // it is checked again at the end
			}
		}
	})
	a.on(checking, func(a *actor) {
		admin := a.admin()
		defer admin.Close()
		a.within(time.Minute, "the offset is fetched", func() error { return c.check(a, admin) })
	})
}

const committerGroup = "committer"

type committer struct {
	sent, acknowledged int64
	asked              time.Time // for the acknowledged commit
	commits            []commit  // all that were sent, in order
}

// commit is an offset that the committer has sent. acknowledged is zero if it has no positive response.
type commit struct {
	offset             int64
	sent, acknowledged time.Time
}

func (c *committer) commit(a *actor, admin *kadm.Client) {
	c.sent++
	var offsets kadm.Offsets
	offsets.AddOffset(a.sharedTopics()[0].name, 0, c.sent, -1)
	ctx, cancel := request()
	defer cancel()
	asked := time.Now()
	sent := commit{offset: c.sent, sent: asked}
	err := admin.CommitAllOffsets(ctx, committerGroup, offsets)
	a.tracef("committed offset %d: %v", c.sent, err)
	if err == nil {
		c.acknowledged, c.asked = c.sent, asked
		sent.acknowledged = time.Now()
	}
	c.commits = append(c.commits, sent)
}

func (c *committer) check(a *actor, admin *kadm.Client) error {
	asked := time.Now()
	a.sampleReplicas()
	offset, err := fetchOffset(a, admin, committerGroup)
	a.sampleReplicas()
	if err == nil && (offset < c.acknowledged && !a.hadStaleLeader(offsetsTopic, asked) || offset > c.sent) {
		topic, at, behind := a.sharedTopics()[0], c.asked, offset < c.acknowledged
		a.suspectUnless("lost-group-state", func() bool {
			return a.model.lostState(offsetsTopic, committerGroup, at) || behind && a.wasCapped(topic, offset, at)
		}, "offset %d was committed, %d perhaps, and %d is fetched", c.acknowledged, c.sent, offset)
	}
	return err
}

// wasCapped reports whether a loss after a time has made the first partition of a topic end at a committed offset. It
// needs the model's mutex.
func (a *actor) wasCapped(t *topic, offset int64, since time.Time) bool {
	h := a.model.historyByID[kafka.TopicIDPartition{ID: kafka.TopicID(t.id)}]
	return a.excuse("capped-offset", h != nil && h.lost(offset, since) && (offset == 0 || !h.lost(offset-1, since)))
}

// fetchOffset returns a group's stable offset for the first shared partition, or −1 if it has none.
func fetchOffset(a *actor, admin *kadm.Client, group string) (int64, error) {
	ctx, cancel := request()
	defer cancel()
	name := a.sharedTopics()[0].name
	offsets, err := admin.FetchOffsetsForTopics(kadm.RequireStable(ctx), group, name)
	if err != nil {
		return 0, err
	}
	found, ok := offsets.Lookup(name, 0)
	if !ok {
		return 0, fmt.Errorf("the response lacks %s-0", name)
	}
	return found.At, found.Err
}
