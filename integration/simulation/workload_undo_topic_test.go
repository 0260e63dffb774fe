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
	product "github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	undonePrefix = "undone-"
	undoneGroup  = "undone"
	undoneWait   = 90 * time.Second // firn.undo.ms
)

// undoTopics deletes topics while it writes to them, and brings them back. They must have every acknowledged record and
// the committed offset, except what undo names as missing. After the due time, nothing of them may be left.
func undoTopics(a *actor) {
	var created []*topic
	a.work(func(a *actor) {
		admin, client := a.admin(), a.rawClient(kgo.DisableIdempotentWrite())
		defer admin.Close()
		defer client.Close()
		for number := 0; !a.over(); number++ {
			t, err := a.tryCreateTopic(admin, fmt.Sprint(undonePrefix, number), 1, oneOf[int16](a.random, 1, 2, 3, 3), []string{
				"retention.ms=-1", "remote.storage.enable=true", setting("firn.undo.ms", undoneWait.Milliseconds()),
				setting("internal.segment.bytes", oneOf(a.random, 1000, 100_000)),
			})
			if err != nil {
				time.Sleep(time.Second)
				continue
			}
			created = append(created, t)
			u := &undoer{actor: a, admin: admin, client: client, partition: t.partitions[0], acknowledged: -1}
			for u.writeOld() == nil && !a.over() && u.deleteAndUndo() == nil && a.random.IntN(4) > 0 {
			}
		}
	})
	a.on(probing, func(a *actor) {
		admin := a.admin()
		defer admin.Close()
		a.within(undoneWait+2*retryTimeout, "the deleted topics have left disks and bucket", func() error {
			time.Sleep(time.Second)
			return errors.Join(deleteUndone(admin), a.findUndone(created))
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
}

// writeOld writes a record that is old enough for the longest wait.
func (u *undoer) writeOld() error {
	client := u.actor.client(kgo.DisableIdempotentWrite())
	defer client.Close()
	ctx, cancel := request()
	defer cancel()
	return client.ProduceSync(ctx, &kgo.Record{
		Topic: u.partition.topic.name, Value: fmt.Append(nil, time.Now()), Timestamp: time.Now().Add(-20 * undoneWait),
	}).FirstErr()
}

// deleteAndUndo returns an error if the state of the topic is not known any more.
func (u *undoer) deleteAndUndo() error {
	p, name := u.partition, u.partition.topic.name
	useBriefly(u.actor, u.client, p)
	u.commit()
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
		return err
	}
	u.tracef("%s is back", name)
	return holdsWithin(30*time.Second, u.check)
}

// commit commits the offset after the last record that is known.
func (u *undoer) commit() {
	u.model.mu.Lock()
	end := int64(len(u.partition.facts))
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
	err := holdsWithin(oneOf(u.random, time.Second, 30*time.Second, 30*time.Second), func() error {
		var list view.Undo
		if err := u.call(oneOf(u.random, u.brokers()...), http.MethodGet, view.PathUndo, "", &list); err != nil {
			return err
		}
		at := slices.IndexFunc(list.Topics, func(t view.DeletedTopic) bool { return t.Topic == name })
		if at < 0 {
			return errors.New("it is not listed")
		}
		if listed = &list.Topics[at].Partitions[0]; listed.State == view.UndoUploading {
			return errors.New("it is uploading")
		}
		return nil
	})
	if listed == nil {
		return err
	}
	if u.tracef("%s is listed as %+v", name, *listed); listed.State != view.UndoComplete {
		u.model.mu.Lock()
		u.partition.excuses = append(u.partition.excuses, &excuse{from: listed.End, epoch: u.partition.spec.Epoch})
		u.model.mu.Unlock()
		u.acknowledged = min(u.acknowledged, listed.End)
	}
	body := fmt.Sprintf(`{"accept_loss":%t}`, listed.State == view.UndoUploading)
	return u.call(oneOf(u.random, u.brokers()...), http.MethodPost, view.PathUndoTopic+"/"+name, body, nil)
}

func (u *undoer) check() error {
	p := u.partition
	all, err := u.client.scan(u.actor, p, false)
	if err != nil {
		return err
	}
	p.judge(u.actor, all)
	p.judgeEnd(u.actor, all.end, all.asked)
	ctx, cancel := request()
	defer cancel()
	asked := time.Now()
	offsets, err := u.admin.FetchOffsetsForTopics(ctx, undoneGroup, p.topic.name)
	found, ok := offsets.Lookup(p.topic.name, 0)
	if err != nil || !ok || found.Err != nil {
		return fmt.Errorf("fetch the offset: %w", errors.Join(err, found.Err, kerr.RequestTimedOut))
	}
	if u.sampleReplicas(); found.At < u.acknowledged && !u.hadStaleLeader(offsetsTopic, asked) {
		u.suspectUnlessLost(u.asked, []string{offsetsTopic, p.topic.name}, "offset %d of %v was committed before its "+
			"deletion, and %d is fetched", u.acknowledged, p, found.At)
	}
	return nil
}

func deleteUndone(admin *kadm.Client) error {
	ctx, cancel := request()
	defer cancel()
	topics, err := admin.ListTopics(ctx)
	for _, name := range topics.Names() {
		if strings.HasPrefix(name, undonePrefix) {
			_, failed := admin.DeleteTopic(ctx, name)
			err = errors.Join(err, failed, errors.New(name+" was left"))
		}
	}
	return err
}

// findUndone returns an error if the metadata, a log directory or the bucket has anything of such topics.
func (s *simulation) findUndone(topics []*topic) error {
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
	if s.observer.wasReset() { // a restore or a quorum recovery leaves objects behind
		return nil
	}
	return s.bucket.List(context.Background(), "", "", func(object objectstore.ObjectInfo) error {
		if slices.ContainsFunc(topics, func(t *topic) bool { return strings.Contains(object.Key, kafka.UUID(t.id).Hex()) }) {
			return errors.New("the bucket has " + object.Key)
		}
		return nil
	})
}
