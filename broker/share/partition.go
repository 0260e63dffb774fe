package share

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// saveDelay is the longest delay before a change that no client waits for is written to the coordinator.
const saveDelay = 500 * time.Millisecond

// errUnassigned is the reason for closing a share partition for which the coordinator has no state. Fetches get no
// records from it, but no error either.
var errUnassigned = errors.New("the partition was never assigned in the group")

// round is the sequence number of a share partition's request to the coordinator. Each write carries the whole state,
// so a successful one stores all earlier changes. A successful request also proves that no newer leader had opened the
// partition when the request started.
type round uint64

// partition is a share partition: one group's delivery state for one topic partition. It lasts for one leader epoch and
// one state epoch.
type partition struct {
	manager     *Manager
	group       string
	queue       replica.Queue
	letterGroup string // the name of the group in dead letters
	stats       *stats
	ctx         context.Context // ends when the partition is closed
	cancel      context.CancelFunc
	sessions    int // the number of sessions that use the partition; guarded by the manager's mu

	mu         sync.Mutex     // guards the fields below; never held during a read of the log
	closed     error          // why the partition was closed; nil while it is open
	window     *window.Window // nil until the start offset is known
	stateEpoch int32
	deciding   bool // the start offset is being looked up

	started, saved round // the latest coordinator request that has started, and the latest that has succeeded
	needed         round // the latest coordinator request that save has scheduled
	// The coordinator request that stores a newly chosen start offset; fetches wait until it succeeds.
	opened  round
	saveBy  time.Duration // when to write the changes that no request waits for; 0 if there are none
	failing failure       // the current series of failed coordinator requests or start offset lookups

	history        [2]history // cached reads: one for new records, one for redeliveries
	writingLetters bool
	lettersFailing failure
	// payer is charged for dead letters, and may be nil. It is the quota of the last member that rejected records, or that
	// acquired records while no dead letters were being written.
	payer Quota

	timer   *time.Timer
	timerAt time.Duration // when timer fires; 0 if it is not set
}

func newPartition(m *Manager, group string, queue replica.Queue) *partition {
	p := &partition{manager: m, group: group, letterGroup: shortGroup(group), queue: queue, stats: m.groups.open(group)}
	p.ctx, p.cancel = context.WithCancel(m.ctx) //nolint:gosec,nolintlint // close cancels it
	return p
}

// save schedules another request to the coordinator, unless the partition is closed or its start offset is being looked
// up. It returns the sequence number of the next request. The caller holds mu, and must call saver.flush later to send
// it.
func (p *partition) save() round {
	if p.needed <= p.started && p.closed == nil && !p.deciding {
		p.needed = p.started + 1
		p.manager.saver.add(p)
	}
	return p.started + 1
}

func (p *partition) saveSoon() {
	if p.saveBy == 0 {
		p.saveBy = p.manager.now() + saveDelay
	}
}

// nextRound returns the number of the next request to the coordinator. It also schedules that request if none has been
// sent yet, or if newMember is set. The group's offsets may have been reset before a new member arrived, and without
// records to acquire, no other request would reveal that.
func (p *partition) nextRound(newMember bool) round {
	p.mu.Lock()
	defer p.mu.Unlock()
	if newMember || p.started == 0 {
		p.save()
	}
	return p.started + 1
}

// outcome reports whether coordinator request r, or a later one, has succeeded. If not, and the partition is closed, it
// returns the reason.
func (p *partition) outcome(r round) (saved bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.saved >= r {
		return true, nil
	}
	return false, p.closed
}

// changed updates the counters and the timer, and starts writing any dead letters. It must be called after every change
// of the window or of a deadline. The caller holds mu.
func (p *partition) changed() {
	if p.closed != nil || p.window == nil {
		return
	}
	p.stats.add(p.window.TakeCounts())
	if p.window.HasDying() && !p.writingLetters {
		p.writingLetters = p.manager.spawn(p.writeLetters)
	}
	deadlines := [...]time.Duration{0, p.saveBy, p.history[0].keepUntil, p.history[1].keepUntil}
	if at, locked := p.window.Deadline(); locked {
		deadlines[0] = at
	}
	for _, at := range deadlines {
		if at == 0 || p.timerAt != 0 && p.timerAt <= at {
			continue
		}
		p.timerAt = at
		if p.timer == nil {
			p.timer = time.AfterFunc(at-p.manager.now(), func() { p.manager.spawn(p.tick) })
		} else {
			p.timer.Reset(at - p.manager.now())
		}
	}
}

// update calls change under p.mu, unless the partition is closed. It then wakes the partition's waiters, sends the
// scheduled coordinator requests, and evicts the partition if it is no longer needed.
func (p *partition) update(change func()) {
	p.mu.Lock()
	if p.closed == nil {
		change()
		p.changed()
	}
	p.mu.Unlock()
	p.queue.Wake()
	p.manager.saver.flush(p.group)
	p.manager.evict(p)
}

func (p *partition) tick() {
	if err := p.queue.Err(); err != nil {
		p.fail(err)
		return
	}
	rules := p.manager.options.Settings(p.group)
	p.update(func() {
		now := p.manager.now()
		p.timerAt = 0
		if p.window.Expire(now, &rules) || p.saveBy != 0 && p.saveBy <= now {
			p.saveBy = 0
			p.save()
		}
		for i := range p.history {
			if h := &p.history[i]; h.keepUntil <= now {
				p.drop(h)
			}
		}
	})
}

// acknowledge applies a member's acknowledgements, and returns the number of the coordinator request that will store
// them. Acknowledgements below the start offset change nothing, but must wait for that request too, because the start
// offset may not be stored yet.
func (p *partition) acknowledge(owner window.Owner, acks []window.Acknowledgement, rules *settings.Delivery) (
	round, error,
) {
	logStart, _, err := p.queue.Bounds(replica.ReadUncommitted)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err != nil:
		return 0, err
	case p.window == nil:
		return 0, fmt.Errorf("this member holds no records of the partition: %w", kafka.InvalidRecordState)
	case p.closed != nil:
		return 0, p.closed
	}
	defer p.changed()
	if p.window.Trim(logStart) {
		p.saveSoon()
	}
	if err := p.window.Acknowledge(owner, acks, p.manager.now(), rules); err != nil {
		return 0, err
	}
	return p.save(), nil
}

// release releases the records that a session has acquired. If this broker no longer leads the partition, it leaves
// them alone, so their delivery counts do not rise.
func (p *partition) release(owner window.Owner) {
	rules := p.manager.options.Settings(p.group)
	p.update(func() {
		if p.window != nil && p.queue.Err() == nil && p.window.ReleaseAll(owner, &rules) {
			p.save()
		}
	})
}

func (p *partition) holds(owner window.Owner) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed == nil && p.window != nil && p.window.Held()[owner] > 0
}

// fail closes the partition with err and wakes its waiters. The next request opens it again if this broker still leads.
func (p *partition) fail(err error) { p.update(func() { p.close(err) }) }

// close marks the partition as closed with an error. The caller holds mu.
func (p *partition) close(err error) {
	if p.closed != nil {
		return
	}
	p.closed = err
	p.cancel()
	if p.timer != nil {
		p.timer.Stop()
	}
	for i := range p.history {
		p.drop(&p.history[i])
	}
	p.manager.groups.close(p.stats)
}
