//go:build integration

package simulation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	undonePrefix = "undone-"
	undoneGroup  = "undone"

	topicUndone         = "a deleted topic was read after an undo"
	undoneWithoutLeader = "a deleted topic was complete although its last leader was down"
	undoneIncomplete    = "an undo named records that may be missing"
	undoneWithAborted   = "a deletion aborted an open transaction"
)

// undoTopics deletes topics while it writes to them, and brings them back. They must have every acknowledged record and
// the committed offset, except what undo names as missing. After the due time, nothing of them may be left.
func undoTopics(a *actor) {
	var all []*undoer
	a.work(func(a *actor) {
		admin, client := a.admin(), a.rawClient(kgo.DisableIdempotentWrite())
		defer admin.Close()
		defer client.Close()
		for number := 0; !a.over(); number++ {
			replicas := oneOf[int16](a.random, 1, 2, 3, 3)
			if a.strict && slices.ContainsFunc(a.parts, func(p part) bool { return p.overlap == destroying }) {
				replicas = max(replicas, 2) // an only replica could be assigned to the lost disk
			}
			t, err := a.tryCreateTopic(admin, fmt.Sprint(undonePrefix, number), 1, replicas, []string{
				"retention.ms=-1", "remote.storage.enable=true", setting(settings.UndoMs, longestWait.Milliseconds()),
				setting("internal.segment.bytes", oneOf(a.random, 1000, 100_000)),
			})
			if err != nil {
				time.Sleep(time.Second)
				continue
			}
			u := &undoer{actor: a, admin: admin, client: client, partition: t.partitions[0], acknowledged: -1}
			all = append(all, u)
			for u.writeOld() == nil && !a.over() && u.deleteAndUndo() == nil && a.random.IntN(4) > 0 {
			}
		}
	})
	a.on(checking, func(a *actor) {
		admin, client := a.admin(), a.rawClient()
		defer admin.Close()
		defer client.Close()
		for _, u := range all {
			u.actor, u.admin, u.client = a, admin, client
			u.checkIfPresent()
		}
	})
	a.on(probing, func(a *actor) {
		admin := a.admin()
		defer admin.Close()
		drops := a.random.IntN(3) > 0
		timeout := a.afterCleanup(longestWait + 2*retryTimeout)
		a.within(timeout, "the deleted topics have left disks and bucket", func() error {
			time.Sleep(time.Second)
			err := deleteTopics(admin, undonePrefix)
			if drops {
				a.dropUndone()
			}
			return errors.Join(err, a.findUndone(all))
		})
	})
}

// undoer follows one topic through deletions.
type undoer struct {
	*actor
	admin        *kadm.Client
	client       *rawClient
	partition    *partition
	acknowledged int64     // the committed offset
	asked        time.Time // for that commit
	undone       []int64   // DeletedAt of the deletions that were undone
}

// writeOld writes a record that is old enough for the longest wait.
func (u *undoer) writeOld() error {
	client := u.actor.client(kgo.DisableIdempotentWrite())
	defer client.Close()
	ctx, cancel := request()
	defer cancel()
	return client.ProduceSync(ctx, &kgo.Record{
		Topic: u.partition.topic.name, Value: fmt.Append(nil, time.Now()), Timestamp: time.Now().Add(-100 * longestWait),
	}).FirstErr()
}

// deleteAndUndo returns an error if the state of the topic is not known any more.
func (u *undoer) deleteAndUndo() error {
	p, name := u.partition, u.partition.topic.name
	if u.has("transactions") && u.random.IntN(2) == 0 {
		u.leaveTransactionOpen()
	}
	useBriefly(u.actor, u.client, p)
	u.commit()
	begun := time.Now()
	deleted, pause := make(chan error, 1), upTo(u.random, 50*time.Millisecond)
	go func() {
		time.Sleep(pause)
		ctx, cancel := request()
		defer cancel()
		_, err := u.admin.DeleteTopic(ctx, name)
		deleted <- err
	}()
	for len(deleted) == 0 {
		_ = u.client.produce(u.actor, p, true) // the ledger judges
		time.Sleep(upTo(u.random, 10*time.Millisecond))
	}
	u.tracef("deleted %s: %v", name, <-deleted)
	time.Sleep(upTo(u.random, oneOf(u.random, 10*time.Millisecond, 5*time.Second)))
	if err := u.undo(); err != nil {
		u.tracef("%s stays deleted: %v", name, err)
		u.expectKept(begun)
		return err
	}
	u.tracef("%s is back", name)
	return holdsWithin(30*time.Second, u.check)
}

// leaveTransactionOpen writes a record that no read_committed consumer may ever see.
func (u *undoer) leaveTransactionOpen() {
	p := u.partition
	client := u.producer(kgo.TransactionalID(undoneGroup), kgo.TransactionTimeout(8*u.session))
	defer client.Close()
	ctx, cancel := request()
	defer cancel()
	defer context.AfterFunc(ctx, client.Close)() // the client waits without limit for a record that it has sent
	if _, _, err := client.ProducerID(ctx); err != nil || client.BeginTransaction() != nil {
		return
	}
	open := &transaction{
		model: &u.model, id: undoneGroup, name: fmt.Sprint("of ", p), begun: time.Now(), partitions: []*partition{p},
	}
	record, _ := p.newRecord(u.actor, origin{transaction: open})
	u.tracef("left a transaction open in %v: %v", p, client.ProduceSync(ctx, record).FirstErr())
}

// expectKept fails the run if the topic is gone for good before its wait is over. Its oldest record decides the wait.
func (u *undoer) expectKept(deleted time.Time) {
	p := u.partition
	lost := u.mayHaveLost(p.id)
	u.model.mu.Lock()
	defer u.model.mu.Unlock()
	_, exists := u.model.newest.TopicInfoByID(p.id.ID)
	_, kept := u.model.newest.Deleted(p.id.ID)
	uploaded := p.spec.Tier != nil && p.spec.Tier.Segments > 0
	if !exists && !kept && uploaded && time.Since(deleted) < longestWait && !u.excuse("lost-oldest-record", lost) {
		u.failf("%s cannot be brought back %v after its deletion", p.topic.name, time.Since(deleted))
	}
}

// checkIfPresent is for the quiet cluster, in which a topic that has come back must be readable.
func (u *undoer) checkIfPresent() {
	if _, exists := u.sample().image.TopicInfoByID(u.partition.id.ID); exists {
		u.audit(u.partition)
		u.within(time.Minute, u.partition.topic.name+" has its committed offset", u.check)
	}
}

// commit commits the offset after the last record that is known.
func (u *undoer) commit() {
	u.model.mu.Lock()
	end := u.partition.end()
	u.model.mu.Unlock()
	var offsets kadm.Offsets
	offsets.AddOffset(u.partition.topic.name, 0, end, -1)
	ctx, cancel := request()
	defer cancel()
	if asked := time.Now(); u.admin.CommitAllOffsets(ctx, undoneGroup, offsets) == nil {
		u.acknowledged, u.asked = end, asked
	}
}

// undo brings the topic back. What the list names as missing is excused before, since the checkers see the topic at once.
func (u *undoer) undo() error {
	name := u.partition.topic.name
	var listed *view.DeletedPartition
	var deletedAt int64
	err := holdsWithin(oneOf(u.random, time.Second, 30*time.Second, 30*time.Second), func() error {
		var list view.Undo
		if err := u.call(oneOf(u.random, u.brokers()...), http.MethodGet, view.PathUndo, "", &list); err != nil {
			return err
		}
		at := slices.IndexFunc(list.Topics, func(t view.DeletedTopic) bool {
			return t.Topic == name && !slices.Contains(u.undone, t.DeletedAt) // a broker may have missed several undos
		})
		if at < 0 {
			return errors.New("it is not listed")
		}
		listed, deletedAt = &list.Topics[at].Partitions[0], list.Topics[at].DeletedAt
		if listed.State == view.UndoUploading {
			return errors.New("it is uploading")
		}
		return nil
	})
	if listed == nil || u.strict && listed.State != view.UndoComplete { // an undo would permit a loss
		return err
	}
	u.tracef("%s is listed as %+v", name, *listed)
	u.noteListing(listed)
	u.undone = append(u.undone, deletedAt)
	body := fmt.Sprintf(`{"accept_loss":%t}`, listed.State == view.UndoUploading)
	return u.call(oneOf(u.random, u.brokers()...), http.MethodPost, view.PathUndoTopic+"/"+name, body, nil)
}

func (u *undoer) noteListing(listed *view.DeletedPartition) {
	p := u.partition
	u.model.mu.Lock()
	leader := p.spec.Leader
	if u.excuse("incomplete-undo", listed.State != view.UndoComplete) {
		p.addLoss(&loss{from: listed.End, epoch: p.spec.Epoch, skipsOffsets: true})
		p.mayHaveGap = true
	}
	u.model.mu.Unlock()
	if u.excuse("capped-offset", u.acknowledged > listed.End) {
		u.acknowledged = listed.End
	}
	u.reach(undoneWithAborted, int(listed.Aborted))
	if listed.State != view.UndoComplete {
		u.reach(undoneIncomplete, 1)
	} else if leader == kafka.NoBroker || u.nodeOf(leader).serving() == nil {
		u.reach(undoneWithoutLeader, 1)
	}
}

func (u *undoer) check() error {
	p := u.partition
	all, err := u.client.scan(u.actor, p, false)
	if err != nil {
		return err
	}
	p.judgeLogStart(u.actor, all.start, "after an undo")
	p.judge(u.actor, all)
	if all, err = u.client.scan(u.actor, p, true); err != nil {
		return err
	}
	p.judge(u.actor, all)
	if err := u.checkEnd(); err != nil {
		return err
	}
	u.reach(topicUndone, 1)
	asked := time.Now()
	ctx, cancel := request()
	defer cancel()
	found, err := fetchNamed(ctx, u.client, undoneGroup, p.topic.name, false)
	if err != nil {
		return fmt.Errorf("fetch the offset: %w", errors.Join(err, kerr.RequestTimedOut))
	}
	u.sampleReplicas()
	if found < u.acknowledged && !u.hadStaleLeader(offsetsTopic, asked) {
		committed := u.asked
		u.suspectUnless("lost-group-state", func() bool {
			return u.model.lostState(offsetsTopic, undoneGroup, committed) || p.lost(anyOffset, committed)
		}, "offset %d of %v was committed before its deletion, and %d is fetched", u.acknowledged, p, found)
	}
	return nil
}

// checkEnd lists the latest offset, since the high watermark in a fetch response of a new leader may be outdated.
func (u *undoer) checkEnd() error {
	p, asked := u.partition, time.Now()
	end, epoch, err := u.client.listOffset(p, latestOffset)
	if err != nil {
		return err
	}
	u.model.mu.Lock()
	current := epoch >= int32(p.spec.Epoch)
	u.model.mu.Unlock()
	if !current {
		return errors.New("a replaced leader has responded")
	}
	p.judgeEnd(u.actor, end, asked)
	return nil
}

// dropUndone ends the wait of those topics that are deleted.
func (a *actor) dropUndone() {
	for deleted := range a.sample().image.DeletedTopics() {
		if strings.HasPrefix(deleted.Topic.Name, undonePrefix) {
			a.dropDeleted(deleted.Topic)
		}
	}
}

func (a *actor) dropDeleted(topic *image.Topic) {
	body := fmt.Sprintf(`{"topic_id": %q}`, topic.ID.String())
	err := a.call(oneOf(a.random, a.brokers()...), http.MethodPost, view.PathUndoDrop+"/"+topic.Name, body, nil)
	a.tracef("dropped %s: %v", topic.Name, err)
}

// findUndone returns an error if the metadata, a log directory or the bucket has anything of such topics.
func (s *simulation) findUndone(topics []*undoer) error {
	for _, n := range s.brokers() {
		if running := n.serving(); running != nil {
			for deleted := range product.Inspect(running).Image().DeletedTopics() {
				if strings.HasPrefix(deleted.Topic.Name, undonePrefix) {
					return fmt.Errorf("%v can still bring back %s", n, deleted.Topic.Name)
				}
			}
		}
	}
	if err := s.findLogs(func(name string) bool { return strings.HasPrefix(name, undonePrefix) }); err != nil {
		return err
	}
	return s.bucket.List(context.Background(), "", "", func(object objectstore.ObjectInfo) error {
		belongs := func(u *undoer) bool { return strings.Contains(object.Key, u.partition.id.ID.Hex()) }
		if slices.ContainsFunc(topics, belongs) && !s.excuse("untraced-object", s.isUntraced(object.Key)) {
			return errors.New("the bucket has " + object.Key)
		}
		return nil
	})
}
