//go:build integration

package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
)

const (
	linkName = "old"

	linkPromotedInStorm = "a link was promoted during the storm"
	linkWaitedForLag    = "a promotion was rejected because the copy was behind"
	linkMissedRecords   = "a forced promotion missed records"
	linkCopiedAgain     = "a linked topic was copied again"
)

// migration moves a single node with faults of its own into the cluster, through a link.
type migration struct {
	model *model
	// keep is --keep, and forced --now. A lossy source loses committed records. A standby is never promoted.
	keep, forced, lossy, standby bool

	disks  *machine.Disks
	source atomic.Pointer[firn.Node]

	clients             sync.WaitGroup
	moving              atomic.Bool // the clients of the source are to stop
	created, earlyMoved chan struct{}
	early, late         movingGroup  // move before and after the promotion
	job                 *statefulJob // nil with a lossy source

	// Only the operator uses these fields until the clients have finished.
	producers []*movingProducer // one for each of tracked
	tuned     map[kafka.TopicID]bool
	logs      []logCopy // of tracked, up to the cut-over

	// The model's mutex guards these fields.
	tracked    []*partition
	truncation *loss
	pausedAt   time.Time // a topic was last seen to be paused
	sealedAt   time.Time // the copy was last seen to run
	unlisted   bool      // the source has offsets that a forced promotion did not know of
}

// clusterLink is the workload. check_link_test.go has its checks.
func clusterLink(a *actor) {
	m := &migration{
		model: &a.model, keep: a.has("link-keep"), lossy: a.has("link-loss") && !a.has("link-keep"),
		disks: machine.NewDisks(), tuned: map[kafka.TopicID]bool{},
		created: make(chan struct{}), earlyMoved: make(chan struct{}),
		early: movingGroup{name: "early-mover"}, late: movingGroup{name: "late-mover"},
	}
	m.standby = a.has("link-standby") || a.has("disasters") // the operator does not repeat a lost promotion
	m.forced = a.has("link-now") && !m.lossy && !m.standby
	a.migration = m
	a.set(
		setting("firn.link.poll.ms", oneOf(a.random, 1000, 5000)), setting("default.replication.factor", oneOf(a.random, 2, 3)),
		setting("firn.remote.storage.default", a.has("tiered-storage") && a.random.IntN(2) == 0),
	)
	a.eachSample(m.checkStates)
	a.on(preparing, m.prepareSource)
	a.work(m.run)
	a.on(checking, m.checkAtTheEnd)
	a.on(dismantling, func(*actor) { m.stopSource() })
}

// insist repeats a request while faults last, and then gives it a limited time.
func (a *actor) insist(what string, attempt func(context.Context) error) {
	try := func() error {
		ctx, cancel := request()
		defer cancel()
		return attempt(ctx)
	}
	for ; !a.over(); time.Sleep(upTo(a.random, 2*a.session)) {
		if try() == nil {
			return
		}
	}
	a.within(wholeTimeout, what, try)
}

// operate sends a request of the operator through any node.
func (m *migration) operate(a *actor, what string, call func(context.Context, link.Client) (any, error)) error {
	n := oneOf(a.random, a.nodes()...)
	process := n.serving()
	if process == nil || n.frozen() {
		return fmt.Errorf("%v does not serve", n)
	}
	ctx, cancel := request()
	defer cancel()
	result, err := call(ctx, product.Inspect(process).Links())
	a.tracef("link %s through %v: %+v, %v", what, n, result, err)
	return err
}

func (m *migration) image() *image.Image {
	m.model.mu.Lock()
	defer m.model.mu.Unlock()
	return m.model.newest
}

func (m *migration) run(a *actor) {
	endFaults := m.startFaults(a)
	m.startClients(a)
	time.Sleep(upTo(a.random, 5*a.session))
	m.create(a)
	close(m.created)
	for until := time.Now().Add(upTo(a.random, 30*a.session)); !a.over() && (m.standby || time.Now().Before(until)); {
		m.meddle(a)
	}
	heal := func() {}
	if a.random.IntN(3) > 0 { // the promotion starts while the copy is behind
		heal = sync.OnceFunc(m.cutSource(a, slices.DeleteFunc(a.nodes(), func(n *node) bool {
			return n.brokerID() == m.image().Controller && (!m.forced || a.random.IntN(2) == 0)
		})))
		time.Sleep(upTo(a.random, 2*time.Second))
	}
	m.moving.Store(true)
	m.clients.Wait()
	if !m.forced {
		time.AfterFunc(upTo(a.random, 5*time.Second), heal)
	}
	if !m.standby {
		if a.random.IntN(2) == 0 {
			m.promoteWhilePaused(a)
		}
		m.promote(a)
	}
	heal()
	endFaults()
	if m.standby {
		m.awaitCaughtUp(a)
	} else {
		m.continueHere(a)
	}
}

func (m *migration) startFaults(a *actor) (end func()) {
	ending, ended, child := make(chan struct{}), make(chan struct{}), a.child()
	a.behind.Go(func() {
		defer close(ended)
		for !child.over() {
			select {
			case <-ending:
				return
			case <-time.After(upTo(child.random, 16*time.Second)):
				m.strikeSource(child)
			}
		}
	})
	return func() { close(ending); <-ended }
}

func (m *migration) create(a *actor) {
	wanted := image.Link{
		Name: linkName, Bootstrap: []string{sourceAddress}, Keep: m.keep, Rate: oneOf[int64](a.random, 0, 0, 20_000),
	}
	a.insist("the link is created", func(context.Context) (err error) {
		if found, exists := m.image().Link(linkName); !exists {
			err = m.operate(a, "create", func(ctx context.Context, c link.Client) (any, error) { return c.Create(ctx, wanted) })
		} else if found.Paused { // by a recovery, before it had any topic
			err = m.operate(a, "resume", func(ctx context.Context, c link.Client) (any, error) {
				return c.Resume(ctx, link.Change{Link: linkName})
			})
		}
		if m.copyOf(m.originals()[0]) == nil {
			return errors.Join(err, errors.New("it has no topics"))
		}
		return nil
	})
}

// meddle is one step of the operator before the cut-over.
func (m *migration) meddle(a *actor) {
	m.repair(a)
	m.tune(a)
	switch a.random.IntN(10) {
	case 0:
		_ = m.pause(a) // any node may be down
	case 1, 2:
		if !slices.ContainsFunc(m.originals(), func(p *partition) bool { return p.number > 0 }) {
			m.addPartition(a)
		}
	case 3, 4:
		m.expectReadOnly(a)
	}
	time.Sleep(upTo(a.random, 4*a.session))
}

// tune gives new copies the drawn settings that the ledger of the source does not depend on. Retention is among them,
// since it must wait for the promotion.
func (m *migration) tune(a *actor) {
	for _, t := range m.image().LinkTopics(linkName) {
		if m.tuned[t.ID] {
			continue
		}
		admin := a.admin()
		err := a.alterTopic(admin, t.Name, slices.DeleteFunc(a.drawSettings(t.Name), func(s string) bool {
			return strings.HasPrefix(s, "cleanup.") || strings.HasPrefix(s, "delete.") || s == "remote.storage.enable=false" ||
				m.keep && strings.HasPrefix(s, "retention.")
		}))
		admin.Close()
		a.tracef("changed the settings of %s: %v", t.Name, err)
		m.tuned[t.ID] = err == nil
	}
}

// repair resumes what is paused, and what has stopped for a reason that the source has given.
func (m *migration) repair(a *actor) {
	var topics []link.TopicStatus
	_ = m.operate(a, "status", func(ctx context.Context, c link.Client) (any, error) {
		all, err := c.Status(ctx)
		if len(all) > 0 {
			topics = all[0].Topics
		}
		return topics, err
	})
	for _, t := range topics {
		change := link.Change{Link: linkName}
		if t.State == link.Stopped {
			change.Topics, change.CopyAnew = []string{t.Topic}, true
			m.judgeStop(a, t)
		} else if t.State != link.Paused {
			continue
		}
		_ = m.operate(a, "resume", func(ctx context.Context, c link.Client) (any, error) { return c.Resume(ctx, change) })
		return
	}
}

func (m *migration) pause(a *actor) error {
	return m.operate(a, "pause", func(ctx context.Context, c link.Client) (any, error) {
		return c.Pause(ctx, link.Change{Link: linkName})
	})
}

func (m *migration) tryPromotion(a *actor, longest time.Duration) error {
	change := link.Change{Link: linkName, Now: m.forced, Timeout: between(a.random, time.Second, longest)}
	return m.operate(a, "promote", func(ctx context.Context, c link.Client) (any, error) { return c.Promote(ctx, change) })
}

// promoteWhilePaused has the operator forget to resume the link, while one producer sends its last batch. Only the lag
// then prevents the promotion. A network cut rarely does that, since it also stops the copy of the groups' offsets.
func (m *migration) promoteWhilePaused(a *actor) {
	time.Sleep(upTo(a.random, 3*time.Second)) // for the marker of the last transaction
	if m.pause(a) != nil {
		return
	}
	client, i := a.rawClient(atSource), a.random.IntN(len(m.producers))
	defer client.Close()
	_ = m.producers[i].send(a, client, m.originals()[i], m.lossy) // it is retried in the cluster
	if err := m.tryPromotion(a, 3*time.Second); err != nil && strings.Contains(err.Error(), "records behind") {
		a.reach(linkWaitedForLag, 1)
	}
}

func (m *migration) promote(a *actor) {
	a.insist("the link is promoted", func(context.Context) (err error) {
		if !m.promoted() {
			m.repair(a)
			err = m.tryPromotion(a, 20*time.Second)
		}
		if m.promoted() {
			return nil
		}
		return errors.Join(err, errors.New("its topics are not open"))
	})
	if !a.since(liveness) {
		a.reach(linkPromotedInStorm, 1)
	}
}

func (m *migration) promoted() bool {
	topics := m.image().LinkTopics(linkName)
	return len(topics) > 0 && !slices.ContainsFunc(topics, image.TopicInfo.Linked)
}

// continueHere hands the topics to the other checkers, moves the clients, and switches the source off.
func (m *migration) continueHere(a *actor) {
	var moved []*partition
	for i, original := range m.originals() {
		m.logs = append(m.logs, m.readOriginal(a, original))
		if p := m.adopt(a, original, &m.logs[i]); p != nil {
			moved = append(moved, p)
			a.work(func(a *actor) { m.producers[i].resume(a, p, m.forced || m.lossy) })
		}
	}
	if len(moved) > 0 {
		a.work(func(a *actor) { newTransactor("mover", func() []*partition { return moved }).run(a) })
	}
	m.late.move(a, m)
	if m.job != nil {
		m.job.move(a, m)
	}
	<-m.earlyMoved
	time.Sleep(upTo(a.random, 8*time.Second))
	m.noteUnlisted()
	m.stopSource()
}
