//go:build integration

package simulation

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/kafka"
)

const (
	jobGroup        = linkedPrefix + "job"
	linkedChangelog = jobGroup + "-state-changelog"

	linkJobRepeated = "a job repeated input after a forced promotion"
)

// statefulJob reads the first linked partition at the source, and writes to its changelog before each commit.
type statefulJob struct {
	movingGroup
	changelog *partition
	commits   []jobCommit
}

// jobCommit says that the state at an offset of the input needs the changelog up to an end.
type jobCommit struct{ offset, changelogEnd int64 }

func (j *statefulJob) run(a *actor, m *migration) {
	client, producer := a.rawClient(atSource), &movingProducer{}
	defer client.Close()
	for input := m.originals()[0]; !m.stopping(a); time.Sleep(upTo(a.random, time.Second)) {
		m.model.mu.Lock()
		end := input.end()
		m.model.mu.Unlock()
		if end <= j.offset || producer.send(a, client, j.changelog, false) != nil {
			continue
		}
		j.offset, j.commits = end, append(j.commits, jobCommit{end, producer.offset + int64(len(producer.records))})
		j.commit(a, end, atSource)
		if a.random.IntN(3) == 0 {
			j.tryStart(a, m)
		}
	}
}

// tryStart asks the cluster for the job's offset, and then for what it has of the changelog.
func (j *statefulJob) tryStart(a *actor, m *migration) {
	client := a.client(withoutTopicIDs(), kgo.ClientID("firn"), kgo.RequestRetries(0)) // that id gets the copy's end
	defer client.Close()
	ctx, cancel := context.WithTimeout(a.ended, 2*time.Second)
	defer cancel()
	asked := time.Now()
	a.sampleReplicas()
	offset, err := fetchNamed(ctx, client, j.name, linkedLog, true)
	if err != nil {
		return
	}
	ends, _ := kadm.NewClient(client).ListEndOffsets(ctx, linkedChangelog)
	if end, found := ends.Lookup(linkedChangelog, 0); found && end.Err == nil && !a.hadStaleLeader(linkedChangelog, asked) {
		j.judge(a, m, offset, end.Offset)
	}
}

// move checks the job's offset after the promotion.
func (j *statefulJob) move(a *actor, m *migration) {
	offset, cut := j.fetchCurrent(a), int64(0)
	if info, found := m.image().TopicInfo(linkedChangelog); found {
		cut = info.Link.Cuts[0].Offset
	}
	j.judge(a, m, offset, cut)
	switch {
	case len(j.commits) == 0 || offset == j.offset:
	case a.excuse("link-forced", m.forced && offset < j.offset):
		a.reach(linkJobRepeated, 1)
	default:
		a.suspectGroup(j.name, time.Time{}, "the job has committed offset %d at the source, and gets %d", j.offset, offset)
	}
}

// judge fails the run if an offset skips input that still exists, and whose state the copy lacks.
func (j *statefulJob) judge(a *actor, m *migration, offset, changelogEnd int64) {
	at := slices.IndexFunc(j.commits, func(c jobCommit) bool { return c.changelogEnd > changelogEnd })
	copied := m.copyOf(j.changelog)
	m.model.mu.Lock()
	deleted := m.tracked[0].removable
	m.model.mu.Unlock()
	if at < 0 || offset < j.commits[at].offset || a.excuse("link-gap", offset <= deleted) {
		return
	}
	a.suspectUnless("lost-link-copy", func() bool {
		return copied != nil &&
			m.model.historyByID[kafka.TopicIDPartition{ID: kafka.TopicID(copied.topic.id)}].lost(anyOffset, time.Time{})
	}, "the job gets offset %d with a changelog that ends at %d, but has committed %+v", offset, changelogEnd, j.commits[at])
}
