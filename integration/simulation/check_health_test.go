//go:build integration

package simulation

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	product "github.com/firnlog/firn/node"
)

// healthDelay is how long clients may be unable to write before health must say so.
const healthDelay = 30 * time.Second

// stall is a time during which a partition has committed nothing although it had to.
type stall struct {
	since         time.Time // zero while there is none
	highWatermark int64
	ended         *atomic.Bool // nil until health is requested
}

// follow takes a sample, and reports whether health is to be requested now.
func (s *stall) follow(highWatermark int64, stalled bool, now time.Time) bool {
	if !stalled || s.since.IsZero() || highWatermark != s.highWatermark {
		if s.ended != nil {
			s.ended.Store(true)
		}
		*s = (stall{highWatermark: highWatermark})
		if stalled {
			s.since = now
		}
		return false
	}
	if s.ended != nil || now.Sub(s.since) <= healthDelay {
		return false
	}
	s.ended = new(atomic.Bool)
	return true
}

// tenure measures how long one process has been the controller. Each new one starts the brokers' sessions again.
type tenure struct {
	process *firn.Node
	since   atomic.Int64 // in Unix nanoseconds
}

func (t *tenure) follow(a *actor, s *sample) {
	var process *firn.Node
	if s.image.Controller != kafka.NoBroker {
		process = a.nodeOf(s.image.Controller).serving()
	}
	if process == nil || process != t.process {
		t.process = process
		t.since.Store(time.Now().UnixNano())
	}
}

func (t *tenure) length() time.Duration { return time.Since(time.Unix(0, t.since.Load())) }

func namesAsSilent(findings []view.HealthFinding, isr []kafka.BrokerID) bool {
	return slices.ContainsFunc(findings, func(f view.HealthFinding) bool {
		return f.Check == "brokers_silent" &&
			slices.ContainsFunc(isr, func(id kafka.BrokerID) bool { return slices.Contains(f.Brokers, int32(id)) })
	})
}

// truthfulHealth checks that health is critical while a partition cannot be written, and well at the end.
func truthfulHealth(a *actor) {
	stalls := remember[stall](a)
	controller := new(tenure)
	a.eachSample(func(a *actor, s *sample) {
		controller.follow(a, s)
		for _, p := range s.partitions {
			known := stalls.of(p.placed)
			if highWatermark, stalled := stalledAt(p); known.follow(highWatermark, stalled, time.Now()) {
				child, asked := a.child(), *known
				a.behind.Go(func() { child.expectCritical(p.placed, asked, controller) })
			}
		}
	})
	a.on(liveness, func(a *actor) {
		time.Sleep(5 * a.session)
		if s := a.sample(); s != nil && a.random.IntN(3) == 0 && slices.ContainsFunc(s.partitions, func(p sampled) bool {
			_, stalled := stalledAt(p)
			return stalled
		}) {
			time.Sleep(healthDelay + 5*time.Second)
		}
	})
	a.on(checking, func(a *actor) { a.within(wholeTimeout, "health is well", a.healthIsWell) })
}

// stalledAt reports whether a write with acks=all would wait or fail now.
func stalledAt(p sampled) (highWatermark int64, stalled bool) {
	leader, led := p.leader()
	if !led {
		return -1, true
	}
	var others []*node // a follower that is cut off may have missed a change of min.insync.replicas
	for _, r := range p.replicas {
		if r.on != leader.on {
			others = append(others, r.on)
		}
	}
	return leader.HighWatermark, leader.HighWatermark < leader.End || len(p.ISR) < minimumISR(p, others...)
}

// expectCritical asks one broker about a stalled partition. The response counts if the stall outlasts it.
func (a *actor) expectCritical(stalled placed, asked stall, controller *tenure) {
	brokers := slices.DeleteFunc(a.brokers(), func(n *node) bool { return n.serving() == nil || n.frozen() })
	if len(brokers) == 0 {
		return
	}
	n := oneOf(a.random, brokers...)
	process, led := n.serving(), controller.length()
	health := product.Inspect(process).Health(context.Background())
	time.Sleep(a.session)
	s := a.sample()
	if s == nil || n.serving() != process || asked.ended.Load() {
		return
	}
	for _, p := range s.partitions {
		if now, still := stalledAt(p); p.id == stalled.id && p.Epoch == stalled.Epoch && still && now == asked.highWatermark {
			a.reach(healthWhileStalled, 1)
			awaitsFencing := min(led, controller.length()) <= a.session+time.Second &&
				namesAsSilent(health.Findings, stalled.ISR)
			if health.Status != view.Critical && !a.excuse("awaits-fencing", awaitsFencing) {
				a.failf("%v has committed nothing for %v, with the logs %v, and the health by %v is %s: %+v", p.placed,
					healthDelay, p.replicas, n, health.Status, health.Findings)
			}
		}
	}
}

func (a *actor) healthIsWell() error {
	for _, n := range a.brokers() {
		if n.serving() == nil {
			continue
		}
		for _, finding := range product.Inspect(n.serving()).Health(context.Background()).Findings {
			if finding.Severity != view.Notice && !a.excuse("one-rack", finding.Check == "replicas_in_one_rack") &&
				!a.migration.explains(finding) && !a.excuse("reported-loss", a.reportsPermittedLoss(finding)) &&
				!a.excuse("disabling-waits", a.explainsDisabling(finding)) &&
				!a.excuse("lost-last-upload", finding.Check == "deleted_topic_on_disk" && a.awaitsOnlyLostLogs()) {
				return fmt.Errorf("%v finds %s: %s", n, finding.Check, finding.What)
			}
		}
		if err := n.serving().Ready(); err != nil {
			return fmt.Errorf("%v is not ready: %w", n, err)
		}
	}
	return nil
}

// reportsPermittedLoss reports whether a finding is about lost records of topics that were allowed to lose some.
func (a *actor) reportsPermittedLoss(finding view.HealthFinding) bool {
	a.model.mu.Lock()
	defer a.model.mu.Unlock()
	aboutLoss := finding.Check == "records_lost" || finding.Check == "backup_set_aside"
	return aboutLoss && !slices.ContainsFunc(finding.Topics, func(topic string) bool {
		return !slices.ContainsFunc(a.model.historiesOf(topic), func(h *history) bool { return len(h.losses) > 0 })
	})
}

// explainsDisabling reports whether a finding is about partitions that need their remote segments for a replica.
func (a *actor) explainsDisabling(finding view.HealthFinding) bool {
	s := a.sample()
	if s == nil || finding.Check != "tier_disabling_waits" {
		return false
	}
	waiting := 0
	for _, p := range s.partitions {
		if p.Tier != nil && p.Tier.Segments > 0 && slices.ContainsFunc(p.replicas, func(r seenReplica) bool {
			return !r.Config.RemoteStorageEnable && r.LocalStart > p.Tier.VisibleStart()
		}) {
			waiting++
		}
	}
	return finding.Count <= waiting
}

func TestALeaderThatReturnsForAMomentEndsAStall(t *testing.T) {
	var s stall
	begun := time.Unix(100, 0)
	late := begun.Add(2 * healthDelay)
	if s.follow(-1, true, begun) || !s.follow(-1, true, late) || s.follow(-1, true, late) || s.ended.Load() {
		t.Fatal("health must be requested once, after the delay")
	}
	asked := s
	if s.follow(7, false, late) || s.follow(-1, true, late) || !asked.ended.Load() {
		t.Error("the next stall counts as the one for which health was requested")
	}
}
