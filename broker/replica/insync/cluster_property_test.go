package insync

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// TestNothingCommittedIsLost plays three brokers and a controller with everything that may come late, twice or never:
// metadata, ISR changes, their answers, and the fetches of processes that are gone. Leaders die, and followers lose
// what was not on their disks. Whoever may lead, as it is in sync or eligible (KIP-966), must have what any leader has
// ever committed. Logs are cut by leader epochs (KIP-101, KIP-279, KIP-320).
func TestNothingCommittedIsLost(t *testing.T) {
	const rounds = 30 // a rule that is missing shows in one history of several hundred
	for range rounds {
		rapid.Check(t, playModel)
	}
}

func playModel(t *rapid.T) {
	c := &model{now: time.UnixMilli(0), brokers: make([]*modelBroker, 3)}
	first := metadata{leader: 0, isr: []int{0, 1, 2}, minimum: rapid.IntRange(1, 2).Draw(t, "minimum")}
	for i := range c.brokers {
		first.registered = append(first.registered, int64(i+1))
		first.fenced = append(first.fenced, false)
		c.brokers[i] = &modelBroker{}
	}
	c.history = []metadata{first}
	for i := range c.brokers {
		c.learn(i, 0)
	}
	for range 3 {
		t.Repeat(map[string]func(*rapid.T){
			"append": c.append, "fetch": c.fetch, "late fetch": c.lateFetch, "learn": c.hear, "ask": c.ask,
			"controller": c.judge, "no answer": c.giveUp, "fence": c.fence, "restart": c.restart, "wait": c.wait,
			"fetch more": c.fetch, "ask more": c.ask, "controller again": c.judge, "append more": c.append,
			"": c.check,
		})
	}
}

type entry struct{ epoch, id int }

// metadata is what the controller has committed at some time.
type metadata struct {
	leader         int // −1 without one
	epoch          int
	partitionEpoch int32
	isr, eligible  []int
	minimum        int
	registered     []int64
	fenced         []bool
}

type modelBroker struct {
	log           []entry
	highWatermark int
	known         int     // the metadata that it has, an index of the history
	ledger        *Ledger // while it believes that it leads
	isrChange     *modelISRChange
}

type modelISRChange struct {
	from        int
	leaderEpoch int
	isrChange   ISRChange
}

type modelFetch struct {
	from, leaderEpoch, offset, last int
	registered                      int64
}

type model struct {
	now        time.Time
	brokers    []*modelBroker
	history    []metadata
	isrChanges []*modelISRChange // that the controller may get
	late       []modelFetch
	committed  []entry
	ids        int
}

func (c *model) latest() metadata { return c.history[len(c.history)-1] }

// change commits other metadata.
func (c *model) change(with func(*metadata)) {
	next := c.latest()
	next.isr, next.registered = slices.Clone(next.isr), slices.Clone(next.registered)
	next.fenced = slices.Clone(next.fenced)
	with(&next)
	c.history = append(c.history, next)
}

// learn has a broker follow the metadata up to some point.
func (c *model) learn(id, to int) {
	b, m := c.brokers[id], c.history[to]
	before := c.history[b.known]
	b.known = to
	if m.leader != id {
		b.ledger, b.isrChange = nil, nil
		return
	}
	standing := Standing{Epoch: m.partitionEpoch, Minimum: m.minimum}
	for i := range c.brokers {
		standing.Replicas = append(standing.Replicas, Replica{
			ID: kafka.BrokerID(i), Epoch: m.registered[i], Barred: m.fenced[i],
		})
	}
	for _, member := range m.isr {
		standing.ISR = append(standing.ISR, kafka.BrokerID(member))
	}
	if b.ledger != nil && before.epoch == m.epoch {
		b.ledger.Learn(standing, c.now)
		return
	}
	b.isrChange = nil
	b.ledger = New(Leadership{
		Leader: kafka.BrokerID(id), Begin: int64(len(b.log)), HighWatermark: int64(b.highWatermark), LagMax: 30 * time.Second,
	}, standing, c.now)
	b.ledger.Moved(int64(len(b.log)), int64(len(b.log)), c.now)
}

func (c *model) hear(t *rapid.T) {
	id := c.any(t)
	c.learn(id, rapid.IntRange(c.brokers[id].known, len(c.history)-1).Draw(t, "to"))
}

func (c *model) any(t *rapid.T) int { return rapid.IntRange(0, len(c.brokers)-1).Draw(t, "broker") }

func (c *model) append(t *rapid.T) {
	b := c.brokers[c.any(t)]
	if b.ledger == nil {
		return
	}
	c.ids++
	b.log = append(b.log, entry{c.history[b.known].epoch, c.ids})
	b.ledger.Moved(int64(len(b.log)), int64(len(b.log)), c.now)
}

// next is what a broker would ask its leader for.
func (c *model) next(id int) modelFetch {
	b := c.brokers[id]
	m := c.history[b.known]
	f := modelFetch{from: id, leaderEpoch: m.epoch, offset: len(b.log), last: -1, registered: c.latest().registered[id]}
	if len(b.log) > 0 {
		f.last = b.log[len(b.log)-1].epoch
	}
	return f
}

// endOf is where the newest epoch up to another one ends in a leader's log.
func (b *modelBroker) endOf(epoch int) (found, end int) {
	end = slices.IndexFunc(b.log, func(e entry) bool { return e.epoch > epoch })
	if end < 0 {
		end = len(b.log)
	}
	if end == 0 {
		return -1, 0
	}
	return b.log[end-1].epoch, end
}

// serve has a leader answer a fetch. It reports whether the logs agree, and if not where the leader's parts from the
// other.
func (c *model) serve(leader int, f modelFetch) (epoch, end int, agree bool) {
	b := c.brokers[leader]
	if f.last >= 0 {
		if epoch, end = b.endOf(f.last); epoch < f.last || end < f.offset {
			return epoch, end, false
		}
	}
	b.ledger.Fetched(kafka.BrokerID(f.from), f.registered, int64(f.offset), c.now)
	return 0, 0, true
}

func (c *model) fetch(t *rapid.T) {
	id := c.any(t)
	b := c.brokers[id]
	m := c.history[b.known]
	if m.leader < 0 || m.leader == id {
		return
	}
	leader := c.brokers[m.leader]
	if leader.ledger == nil || c.history[leader.known].epoch != m.epoch {
		return
	}
	epoch, end, agree := c.serve(m.leader, c.next(id))
	if !agree {
		_, ours := b.endOf(epoch)
		to := min(ours, end, len(b.log))
		if to < b.highWatermark {
			t.Fatalf("broker %d cuts its log to %d, below its high watermark %d", id, to, b.highWatermark)
		}
		b.log = slices.Clone(b.log[:to])
		return
	}
	upTo := min(len(leader.log), len(b.log)+rapid.IntRange(0, 3).Draw(t, "records"))
	b.log = append(slices.Clone(b.log), leader.log[len(b.log):upTo]...)
	b.highWatermark = max(b.highWatermark, min(len(b.log), int(leader.ledger.HighWatermark())))
}

// lateFetch delivers what a process sent before it died.
func (c *model) lateFetch(t *rapid.T) {
	if len(c.late) == 0 {
		return
	}
	f := c.late[rapid.IntRange(0, len(c.late)-1).Draw(t, "fetch")]
	for id, b := range c.brokers {
		if b.ledger != nil && c.history[b.known].epoch == f.leaderEpoch && id != f.from && f.offset <= len(b.log) {
			c.serve(id, f)
		}
	}
}

func (c *model) ask(t *rapid.T) {
	id := c.any(t)
	b := c.brokers[id]
	if b.ledger == nil {
		return
	}
	if isrChange, wants := b.ledger.Ask(c.now); wants {
		b.isrChange = &modelISRChange{from: id, leaderEpoch: c.history[b.known].epoch, isrChange: isrChange}
		c.isrChanges = append(c.isrChanges, b.isrChange)
	}
}

// judge has the controller decide on an ISR change, which may come again. The answer may be lost.
func (c *model) judge(t *rapid.T) {
	if len(c.isrChanges) == 0 {
		return
	}
	isrChange := c.isrChanges[rapid.IntRange(0, len(c.isrChanges)-1).Draw(t, "wish")]
	m := c.latest()
	granted := m.leader == isrChange.from && m.epoch == isrChange.leaderEpoch && m.partitionEpoch == isrChange.isrChange.PartitionEpoch &&
		!slices.ContainsFunc(isrChange.isrChange.ISR, func(member command.ISRMember) bool {
			id := int(member.ID)
			return !slices.Contains(m.isr, id) && (m.fenced[id] || m.registered[id] != member.Epoch)
		})
	if granted {
		c.change(func(next *metadata) {
			var isr []int
			for _, member := range isrChange.isrChange.ISR {
				isr = append(isr, int(member.ID))
			}
			next.put(isr)
		})
	}
	b := c.brokers[isrChange.from]
	if b.isrChange != isrChange || rapid.Bool().Draw(t, "answer is lost") {
		return
	}
	b.isrChange = nil
	if granted { // the answer comes once the broker has the metadata
		c.learn(isrChange.from, len(c.history)-1)
		return
	}
	b.ledger.Failed(isrChange.isrChange.PartitionEpoch, c.now)
}

func (c *model) giveUp(t *rapid.T) {
	b := c.brokers[c.any(t)]
	if b.isrChange != nil {
		b.ledger.Failed(b.isrChange.isrChange.PartitionEpoch, c.now)
		b.isrChange = nil
	}
}

// fence has the controller hear nothing of a broker for too long, or hear of it again.
func (c *model) fence(t *rapid.T) {
	id := c.any(t)
	c.change(func(next *metadata) {
		next.fenced[id] = !next.fenced[id]
		if next.fenced[id] {
			next.leave(id)
		}
		next.elect()
	})
}

// leave takes a broker out of the ISR, unless nobody else is in it.
func (m *metadata) leave(id int) {
	if at := slices.Index(m.isr, id); at >= 0 && len(m.isr) > 1 {
		m.put(slices.Delete(slices.Clone(m.isr), at, at+1))
	}
}

// put changes the ISR. Who leaves while there are too few for anything to be committed remains eligible.
func (m *metadata) put(isr []int) {
	var eligible []int
	for _, id := range append(slices.Clone(m.isr), m.eligible...) {
		if len(isr) < m.minimum && !slices.Contains(isr, id) {
			eligible = append(eligible, id)
		}
	}
	m.isr, m.eligible = isr, eligible
	m.partitionEpoch++
}

// elect finds a leader where there is none that can lead.
func (m *metadata) elect() {
	if m.leader >= 0 && !m.fenced[m.leader] && slices.Contains(m.isr, m.leader) {
		return
	}
	m.leader = -1
	for _, id := range m.isr {
		if !m.fenced[id] {
			m.leader = id
		}
	}
	for _, id := range m.eligible {
		if m.leader < 0 && !m.fenced[id] {
			m.leader = id
			m.put([]int{id})
		}
	}
	m.epoch++
	m.partitionEpoch++
}

// restart replaces the process of a broker. One that is not the only one in sync may have lost the end of its log: the
// controller learns that with the registration.
func (c *model) restart(t *rapid.T) {
	id := c.any(t)
	b := c.brokers[id]
	c.late = append(c.late, c.next(id))
	loses := !slices.Equal(c.latest().isr, []int{id}) && rapid.Bool().Draw(t, "loses the end of its log")
	if loses {
		b.log = slices.Clone(b.log[:rapid.IntRange(0, len(b.log)).Draw(t, "end")])
	}
	b.highWatermark = min(b.highWatermark, rapid.IntRange(0, len(b.log)).Draw(t, "high watermark"))
	b.ledger, b.isrChange = nil, nil
	c.change(func(next *metadata) {
		next.registered[id] = int64(len(c.history) + 10)
		next.fenced[id] = false
		if loses {
			next.leave(id)
			next.eligible = slices.DeleteFunc(slices.Clone(next.eligible), func(other int) bool { return other == id })
		}
		if next.leader == id {
			next.leader = -1
		}
		next.elect()
	})
	c.learn(id, len(c.history)-1)
}

func (c *model) wait(t *rapid.T) {
	c.now = c.now.Add(time.Duration(rapid.IntRange(1, 40).Draw(t, "seconds")) * time.Second)
	for _, b := range c.brokers {
		if b.ledger != nil {
			b.ledger.Tick(c.now)
		}
	}
}

func (c *model) check(t *rapid.T) {
	for id, b := range c.brokers {
		if b.ledger == nil {
			continue
		}
		b.highWatermark = max(b.highWatermark, int(b.ledger.HighWatermark()))
		if b.highWatermark > len(c.committed) {
			c.committed = append(c.committed, b.log[len(c.committed):b.highWatermark]...)
		}
		if !slices.Equal(b.log[:b.highWatermark], c.committed[:b.highWatermark]) {
			t.Fatalf("leader %d has %v and calls %d committed, where that is %v", id, b.log, b.highWatermark, c.committed)
		}
	}
	for _, id := range append(slices.Clone(c.latest().isr), c.latest().eligible...) {
		if log := c.brokers[id].log; len(log) < len(c.committed) || !slices.Equal(log[:len(c.committed)], c.committed) {
			t.Fatalf("broker %d may lead and has %v, where %v is committed", id, log, c.committed)
		}
	}
}
