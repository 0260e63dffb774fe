//go:build integration

package simulation

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/hidden"
	"github.com/firnlog/firn/internal/settings"
	product "github.com/firnlog/firn/node"
)

const (
	recordsUndone      = "hidden records were read after an undo"
	undoUnderRetention = "an undo was rejected because of retention"
	recordsDropped     = "hidden records were dropped"
)

// undoRecords removes records by mistake and brings them back, or drops them. What has come back must be there without
// a gap.
func undoRecords(a *actor) {
	// The grace period is the shortest wait, and the records of a run are too young for a longer one.
	a.set(setting("firn.tier.gc.grace.ms", oneOf(a.random, 2000, 10_000, 10_000)))
	a.work(func(a *actor) {
		admin, client := a.admin(kgo.RequestRetries(0)), a.rawClient()
		defer admin.Close()
		defer client.Close()
		for ; !a.over(); time.Sleep(upTo(a.random, 2*time.Second)) {
			t := oneOf(a.random, a.sharedTopics()...)
			if a.random.IntN(4) == 0 {
				makeMistake(a, admin, client, t)
				time.Sleep(upTo(a.random, oneOf(a.random, 10*time.Millisecond, 3*time.Second)))
			}
			process := oneOf(a.random, a.brokers()...).serving()
			if process != nil && errors.Is(undoOrDrop(a, client, product.Inspect(process), t), hidden.ErrRetention) {
				a.reach(undoUnderRetention, 1)
				alterRetention(a, admin, t, -1)
				_ = undoOrDrop(a, client, product.Inspect(process), t) // it is traced
			}
		}
	})
}

// makeMistake deletes records, shortens the retention, or changes the limit of the wait.
func makeMistake(a *actor, admin *kadm.Client, client *rawClient, t *topic) {
	switch a.random.IntN(8) {
	case 0:
		limit := setting(settings.UndoMs, oneOf(a.random, 0, 1000, longestWait.Milliseconds()))
		err := a.alterTopic(admin, t.name, []string{limit})
		a.tracef("altered %s to %s: %v", t.name, limit, err)
	case 1, 2:
		alterRetention(a, admin, t, 4000)
	default:
		client.deleteSome(a, oneOf(a.random, t.partitions...))
	}
}

func alterRetention(a *actor, admin *kadm.Client, t *topic, ms int) {
	err := a.alterTopic(admin, t.name, []string{setting("retention.ms", ms), "retention.bytes=-1"})
	a.tracef("altered %s to a retention of %d ms: %v", t.name, ms, err)
}

func undoOrDrop(a *actor, client *rawClient, node product.Inspector, t *topic) error {
	spec, found := node.Image().Topic(t.name)
	if !found || len(hidden.Of(spec, node.Image().ElapsedMs)) == 0 {
		return nil
	}
	ctx, cancel := request()
	defer cancel()
	if a.random.IntN(6) == 0 {
		dropped, err := node.Hidden().Drop(ctx, spec)
		a.tracef("dropped %v: %v", dropped, err)
		a.reach(recordsDropped, len(dropped))
		return err
	}
	allowUndo(t, time.Now().Add(time.Minute)) // a request without a response may take effect later
	shown, err := node.Hidden().Show(ctx, spec)
	a.tracef("brought back %v: %v", shown.Ranges, err)
	for _, back := range shown.Ranges {
		if int(back.Partition) >= len(t.partitions) {
			continue // it was added meanwhile
		}
		p := t.partitions[back.Partition]
		if all, err := client.scan(a, p, false); err == nil && all.start < back.To {
			all.undone = true
			p.judge(a, all)
			a.reach(recordsUndone, 1)
		}
	}
	return err
}

// allowUndo tells the model that the DeleteRecords requests of a topic may be undone until a time.
func allowUndo(t *topic, until time.Time) {
	m := t.partitions[0].model
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, h := range m.historiesOf(t.name) {
		if until.After(h.undeletedUntil) {
			h.undeletedUntil = until
		}
	}
}
