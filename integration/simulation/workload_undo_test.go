package simulation

import (
	"errors"
	"time"

	"github.com/firnlog/firn/admin/hidden"
	product "github.com/firnlog/firn/node"
)

// undoRecords brings hidden records back, and sometimes drops them. What has come back must be there without a gap.
func undoRecords(a *actor) {
	a.set(setting("firn.tier.undo.ms", oneOf(a.random, 3000, 20_000, 20_000)))
	// The grace period is the shortest wait, and the records of a run are too young for a longer one.
	a.set(setting("firn.tier.gc.grace.ms", oneOf(a.random, 2000, 10_000, 10_000)))
	a.work(func(a *actor) {
		client := a.rawClient()
		defer client.Close()
		for ; !a.over(); time.Sleep(upTo(a.random, 2*time.Second)) {
			if process := oneOf(a.random, a.brokers()...).serving(); process != nil {
				undoOrDrop(a, client, product.Inspect(process), oneOf(a.random, a.sharedTopics()...))
			}
		}
	})
}

func undoOrDrop(a *actor, client *rawClient, node product.Inspector, t *topic) {
	spec, found := node.Image().Topic(t.name)
	if !found || len(hidden.Of(spec, node.Image().ElapsedMs)) == 0 {
		return
	}
	ctx, cancel := request()
	defer cancel()
	if a.random.IntN(6) == 0 {
		dropped, err := node.Hidden().Drop(ctx, spec)
		a.tracef("dropped %v: %v", dropped, err)
		return
	}
	allowUndo(a, t, time.Now().Add(time.Minute)) // a request without a response may take effect later
	shown, err := node.Hidden().Show(ctx, spec)
	a.tracef("brought back %v: %v", shown.Ranges, err)
	if errors.Is(err, hidden.ErrRetention) {
		a.reach("an undo was rejected because of retention", 1)
	}
	for _, back := range shown.Ranges {
		for _, p := range a.sharedPartitions() {
			if p.topic != t || p.number != back.Partition {
				continue
			}
			if all, err := client.scan(a, p, false); err == nil && all.start < back.To {
				all.undone = true
				p.judge(a, all)
				a.reach("hidden records were read after an undo", 1)
			}
		}
	}
}

// allowUndo tells the model that the DeleteRecords requests of a topic may be undone until a time.
func allowUndo(a *actor, t *topic, until time.Time) {
	for _, p := range a.sharedPartitions() {
		p.model.mu.Lock()
		if p.topic == t && until.After(p.undeletedUntil) {
			p.undeletedUntil = until
		}
		p.model.mu.Unlock()
	}
}
