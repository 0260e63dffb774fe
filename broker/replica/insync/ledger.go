package insync

import (
	"slices"
	"time"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// Standing is a partition's state in the cluster metadata.
type Standing struct {
	Epoch    int32     // the partition epoch
	Replicas []Replica // including the leader
	ISR      []kafka.BrokerID
	// Minimum is how many replicas must be in sync for records to be committed (KIP-966).
	Minimum int
}

// Replica is a broker that has a replica of the partition.
type Replica struct {
	ID    kafka.BrokerID
	Epoch int64 // the broker epoch; −1 if the broker is not registered
	// Barred is true if the replica must not join the ISR, for example because its broker is unregistered, fenced or
	// shutting down (KIP-841). Being barred does not remove a replica from the ISR; that is left to the controller.
	Barred bool
}

// unknown stands for an offset or broker epoch of a follower that has not fetched yet in this leader epoch.
const unknown = int64(-1)

// follower is a replica's progress according to its fetches.
type follower struct {
	Replica
	proved int64 // the broker epoch of its last fetch; unknown before the first
	end    int64 // its log end offset
	// caughtUp is when the follower last had all the leader's records. Joining the ISR, or being in it when the leader
	// epoch starts, counts as catching up. It is zero if no such time is known.
	caughtUp time.Time
	// fetched is the time of its last fetch, and leaderEnd the leader's log end offset then. A later fetch at
	// leaderEnd shows that the follower was caught up as of that time.
	fetched   time.Time
	leaderEnd int64
	// advanced is when the follower's log end offset, registered broker epoch or Barred flag last changed.
	advanced time.Time
	// appended is when the follower's log end offset last changed.
	appended time.Time
}

// Ledger is a leader's record of its followers' progress. Each leader epoch has a new one.
type Ledger struct {
	leader kafka.BrokerID
	begin  int64 // start offset of the leader epoch
	lagMax time.Duration

	standing  Standing
	followers []follower
	end       int64 // the leader's log end offset
	safe      int64 // the offset up to which the leader's own log allows commits; see Moved
	committed int64

	// asked is the ISR of the request in flight. maybe lists the replicas that an earlier request with an unknown
	// outcome may have added to the ISR.
	asked []command.ISRMember
	maybe []kafka.BrokerID
}

// Leadership is the initial state of a Ledger.
type Leadership struct {
	Leader        kafka.BrokerID
	Begin         int64 // the log end offset at the start of the leader epoch
	HighWatermark int64
	// LagMax is how long a follower may fail to catch up before it is out of sync (replica.lag.time.max.ms).
	LagMax time.Duration
}

// New returns a Ledger for a new leader epoch. Followers in the ISR count as caught up as of now, so they have LagMax
// to catch up.
func New(leadership Leadership, standing Standing, now time.Time) *Ledger {
	l := &Ledger{
		leader: leadership.Leader, begin: leadership.Begin, lagMax: leadership.LagMax,
		end: leadership.Begin, safe: leadership.HighWatermark, committed: leadership.HighWatermark,
	}
	l.Learn(standing, now)
	return l
}

// Learn applies the partition's metadata. A newer partition epoch ends the ISR change in flight, whatever its
// outcome.
func (l *Ledger) Learn(standing Standing, now time.Time) {
	if standing.Epoch != l.standing.Epoch {
		l.asked, l.maybe = nil, nil
	}
	before := l.followers
	l.followers = make([]follower, 0, len(standing.Replicas))
	for _, replica := range standing.Replicas {
		if replica.ID == l.leader {
			continue
		}
		f := follower{proved: unknown, end: unknown, leaderEnd: unknown}
		if at := slices.IndexFunc(before, func(f follower) bool { return f.ID == replica.ID }); at >= 0 {
			f = before[at]
		}
		if f.Replica != replica || f.advanced.IsZero() {
			f.Replica, f.advanced = replica, now
		}
		switch was, is := l.inSync(&f), slices.Contains(standing.ISR, replica.ID); {
		case is && !was:
			f.caughtUp = now
		case was && !is:
			f.fetched = time.Time{} // forget the time of its last fetch from before it left the ISR
		}
		l.followers = append(l.followers, f)
	}
	l.standing = standing
	l.commit(now)
}

// Moved records the leader's log end offset, and the offset up to which its own log allows commits: the log end
// offset or, with group commit, the flushed offset.
func (l *Ledger) Moved(end, safe int64, now time.Time) {
	if end > l.end {
		for i := range l.followers {
			if l.followers[i].end >= l.end { // the follower was caught up until this append
				l.followers[i].caughtUp = now
			}
		}
	}
	l.end, l.safe = end, safe
	l.commit(now)
}

// Fetched records a follower's fetch offset and broker epoch (−1 if it sent none). It reports whether the broker is a
// replica. The caller must have checked that the logs do not diverge below the offset.
func (l *Ledger) Fetched(broker kafka.BrokerID, epoch, offset int64, now time.Time) bool {
	at := slices.IndexFunc(l.followers, func(f follower) bool { return f.ID == broker })
	if at < 0 {
		return false
	}
	f := &l.followers[at]
	if epoch < max(f.proved, f.Epoch) && epoch != unknown {
		return true // ignore a fetch with a stale broker epoch
	}
	if epoch != f.proved { // a restarted broker may have lost records (KIP-903)
		f.proved, f.leaderEnd = epoch, unknown
		if !l.inSync(f) {
			f.caughtUp = time.Time{}
		}
	}
	switch {
	case offset >= l.end:
		f.caughtUp = now
	case f.leaderEnd != unknown && offset >= f.leaderEnd && f.fetched.After(f.caughtUp):
		f.caughtUp = f.fetched
	}
	if offset != f.end {
		f.advanced, f.appended = now, now
	}
	f.end, f.fetched, f.leaderEnd = offset, now, l.end
	l.commit(now)
	return true
}

// HighWatermark is the offset below which everything is committed.
func (l *Ledger) HighWatermark() int64 { return l.committed }

// Tick recomputes the high watermark without a new fetch or append. A follower that is about to join the ISR holds the
// high watermark back, but only until it has lagged for LagMax.
func (l *Ledger) Tick(now time.Time) { l.commit(now) }

// commit advances the high watermark to the lowest offset among the leader and the followers that it must wait for (see
// counts). It does nothing while the ISR is below its minimum size.
func (l *Ledger) commit(now time.Time) {
	if len(l.standing.ISR) < l.standing.Minimum {
		return
	}
	target := l.safe
	for i := range l.followers {
		if f := &l.followers[i]; l.counts(f, now) && !breakage.EarlyAcknowledgement {
			target = min(target, f.end)
		}
	}
	l.committed = max(l.committed, target)
}

// counts reports whether the high watermark waits for a follower. During an ISR change, the maximal ISR applies
// (KIP-497). A caught-up follower that may join also counts, or it would never reach a moving high watermark.
func (l *Ledger) counts(f *follower, now time.Time) bool {
	return l.inSync(f) || slices.Contains(l.maybe, f.ID) || named(l.asked, f.ID) ||
		l.admissible(f) && !l.lags(f, now)
}

func (l *Ledger) inSync(f *follower) bool { return slices.Contains(l.standing.ISR, f.ID) }

func named(members []command.ISRMember, id kafka.BrokerID) bool {
	return slices.ContainsFunc(members, func(m command.ISRMember) bool { return m.ID == id })
}

// admissible reports whether a follower may join the ISR once it has caught up: it is not barred, and has fetched
// with its current broker epoch (KIP-903).
func (l *Ledger) admissible(f *follower) bool {
	return !f.Barred && f.proved != unknown && (f.proved == f.Epoch || breakage.StaleISR)
}

// lags reports whether a follower has been behind for longer than lagMax.
func (l *Ledger) lags(f *follower, now time.Time) bool {
	return f.end < l.end && now.Sub(f.caughtUp) > l.lagMax
}

// joins reports whether a follower can join the ISR. It must have reached the high watermark and the start of the
// leader epoch, because a new leader's high watermark may be behind its predecessor's.
//
// It must also have fetched and appended within lagMax: while the ISR is below its minimum size, the high watermark
// does not move, so even a stalled follower may have reached it. A follower that has the whole log is exempt, because a
// fetch session does not report idle partitions.
func (l *Ledger) joins(f *follower, now time.Time) bool {
	fetching := f.end >= l.end || now.Sub(f.fetched) <= l.lagMax && now.Sub(f.appended) <= l.lagMax
	return (fetching || breakage.JoinWithoutFetch) && l.admissible(f) && f.end >= l.committed && f.end >= l.begin
}
