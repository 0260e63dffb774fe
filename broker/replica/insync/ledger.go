package insync

import (
	"slices"
	"time"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// Standing is what the metadata of the cluster says of a partition.
type Standing struct {
	Epoch    int32     // of the partition
	Replicas []Replica // with the leader
	ISR      []kafka.BrokerID
	// Minimum is how many replicas must be in sync for records to be committed (KIP-966).
	Minimum int
}

// Replica is a broker that has a replica of the partition.
type Replica struct {
	ID    kafka.BrokerID
	Epoch int64 // of its registration, −1 without one
	// Barred replicas cannot join the ISR: the broker is fenced or about to stop (KIP-841). Those that are in it stay
	// until the controller takes them out.
	Barred bool
}

// unknown is the log end of a follower that has not fetched yet under this leader epoch.
const unknown = int64(-1)

// follower is how far a replica has come, as its fetches tell.
type follower struct {
	Replica
	proved int64 // the epoch of the registration under which it fetched; unknown before
	end    int64 // of its log
	// caughtUp is when it last had all that the leader had.
	caughtUp time.Time
	// fetched is when its last fetch came, and leaderEnd where the log of the leader ended then: by the fetch that reaches
	// it the follower has caught up with that moment.
	fetched   time.Time
	leaderEnd int64
	// advanced is when its log end last changed, or its registration did.
	advanced time.Time
	// appended is when its log end last changed.
	appended time.Time
}

// Ledger is what the leader of a partition knows of its followers. There is one for each leadership.
type Ledger struct {
	leader kafka.BrokerID
	begin  int64 // of the leader epoch
	lagMax time.Duration

	standing  Standing
	followers []follower
	end       int64 // of the leader's log
	safe      int64 // up to where the leader's own copy counts
	committed int64

	// asked is the ISR change that is under way. maybe are replicas that an earlier one may have brought into the ISR,
	// although nobody has said so.
	asked []command.ISRMember
	maybe []kafka.BrokerID
}

// Leadership is how a ledger begins.
type Leadership struct {
	Leader        kafka.BrokerID
	Begin         int64 // where the log ended when the leadership began
	HighWatermark int64
	// LagMax is how long a follower may lack something that the leader has before it is out of sync.
	LagMax time.Duration
}

// New begins a ledger. Who is in sync by the metadata has the time of LagMax to show it.
func New(leadership Leadership, standing Standing, now time.Time) *Ledger {
	l := &Ledger{
		leader: leadership.Leader, begin: leadership.Begin, lagMax: leadership.LagMax,
		end: leadership.Begin, safe: leadership.HighWatermark, committed: leadership.HighWatermark,
	}
	l.Learn(standing, now)
	return l
}

// Learn takes over what the metadata says. A newer partition epoch ends the ISR change that is under way, whatever
// became of it.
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
			f.fetched = time.Time{} // only a later fetch brings it back
		}
		l.followers = append(l.followers, f)
	}
	l.standing = standing
	l.commit(now)
}

// Moved says where the leader's log ends, and up to where the leader's own copy counts: to the end, or to what is on
// its disk.
func (l *Ledger) Moved(end, safe int64, now time.Time) {
	if end > l.end {
		for i := range l.followers {
			if l.followers[i].end >= l.end { // it had everything until a moment ago
				l.followers[i].caughtUp = now
			}
		}
	}
	l.end, l.safe = end, safe
	l.commit(now)
}

// Fetched notes that a follower has all below an offset, and which registration of the broker has fetched; −1 if it did
// not say. It reports whether the broker has a replica. The caller has made sure that the two logs agree up to there.
func (l *Ledger) Fetched(broker kafka.BrokerID, epoch, offset int64, now time.Time) bool {
	at := slices.IndexFunc(l.followers, func(f follower) bool { return f.ID == broker })
	if at < 0 {
		return false
	}
	f := &l.followers[at]
	if epoch < max(f.proved, f.Epoch) && epoch != unknown {
		return true // a process that another has replaced
	}
	if epoch != f.proved { // what an earlier process had may be lost (KIP-903)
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

// Tick lets time pass. A follower that stood still may no longer hold up the others.
func (l *Ledger) Tick(now time.Time) { l.commit(now) }

// commit moves the high watermark as far as all allow that count.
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

// counts reports whether records are committed only once a follower has them. Of a change that is under way the larger
// ISR counts (KIP-497). Who has caught up and may join is waited for, or it would never reach a high watermark that
// moves on with each append.
func (l *Ledger) counts(f *follower, now time.Time) bool {
	return l.inSync(f) || slices.Contains(l.maybe, f.ID) || named(l.asked, f.ID) ||
		l.admissible(f) && !l.lags(f, now)
}

func (l *Ledger) inSync(f *follower) bool { return slices.Contains(l.standing.ISR, f.ID) }

func named(members []command.ISRMember, id kafka.BrokerID) bool {
	return slices.ContainsFunc(members, func(m command.ISRMember) bool { return m.ID == id })
}

// admissible reports whether a follower could join the ISR if it had enough: the process that fetched is the one that
// is registered (KIP-903), and nothing bars it.
func (l *Ledger) admissible(f *follower) bool {
	return !f.Barred && f.proved != unknown && (f.proved == f.Epoch || breakage.StaleISR)
}

// lags reports whether a follower has lacked something for too long.
func (l *Ledger) lags(f *follower, now time.Time) bool {
	return f.end < l.end && now.Sub(f.caughtUp) > l.lagMax
}

// joins reports whether a follower has all that a new member of the ISR needs: what is committed, and the begin of the
// leader epoch, as the high watermark of a new leader may be behind that of the one before.
//
// Below the minimum ISR the high watermark stands still, so the follower must also be fetching, and appending what it
// gets. One that has the whole log is exempt: a fetch session does not report idle partitions.
func (l *Ledger) joins(f *follower, now time.Time) bool {
	fetching := f.end >= l.end || now.Sub(f.fetched) <= l.lagMax && now.Sub(f.appended) <= l.lagMax
	return fetching && l.admissible(f) && f.end >= l.committed && f.end >= l.begin
}
