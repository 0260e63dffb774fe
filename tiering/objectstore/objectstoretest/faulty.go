package objectstoretest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Call describes one operation on a Faulty bucket.
type Call struct {
	Number    int // sequence number, starting at 1
	Operation objectstore.Operation
	Key       string // the prefix of a list; the first key of a delete
	Offset    int64  // first byte that a get reads
	Bytes     int64  // bytes to put or get
}

// String formats the call as it appears in test scripts.
func (c Call) String() string {
	text := fmt.Sprintf("%s %s", c.Operation, c.Key)
	switch c.Operation {
	case objectstore.OpGet:
		text += fmt.Sprintf(" [%d, %d)", c.Offset, c.Offset+c.Bytes)
	case objectstore.OpPut, objectstore.OpPutIfAbsent:
		text += fmt.Sprintf(" %d bytes", c.Bytes)
	}
	return text
}

// Fault is a failure or delay to inject into a call. The zero value injects nothing.
type Fault struct {
	kind  faultKind
	bytes int
	delay time.Duration
	link  *Link
	model *Distant
}

type faultKind int

const (
	faultNone faultKind = iota
	faultRefuse
	faultLoseAnswer
	faultCut
	faultStall
	faultDelay
	faultSlow
	faultDistant
)

// Refuse returns a fault that fails a call with ErrUnavailable without performing it.
func Refuse() Fault { return Fault{kind: faultRefuse} }

// LoseAnswer returns a fault that performs a call and then fails it with ErrUnavailable, as if the response were lost.
// A get fails without being performed.
func LoseAnswer() Fault { return Fault{kind: faultLoseAnswer} }

// CutAfter returns a fault that fails a get with ErrUnavailable after the given number of bytes, unless the get is
// complete by then. For other operations it acts like Refuse.
func CutAfter(bytes int) Fault { return Fault{kind: faultCut, bytes: bytes} }

// Stall returns a fault that blocks a call until its context is done.
func Stall() Fault { return Fault{kind: faultStall} }

// Delay returns a fault that delays a call by the given duration.
func Delay(by time.Duration) Fault { return Fault{kind: faultDelay, delay: by} }

// Over returns a fault that delays a call until its bytes have crossed the simulated link.
func Over(link *Link) Fault { return Fault{kind: faultSlow, link: link} }

// At returns a fault that delays a call by the time it would take in the modeled store.
func At(model *Distant) Fault { return Fault{kind: faultDistant, model: model} }

// String names the fault.
func (f Fault) String() string {
	switch f.kind {
	case faultRefuse:
		return "refused"
	case faultLoseAnswer:
		return "response lost"
	case faultCut:
		return fmt.Sprintf("cut after %d bytes", f.bytes)
	case faultStall:
		return "stalled"
	case faultDelay:
		return "delayed by " + f.delay.String()
	case faultSlow:
		return fmt.Sprintf("over a link of %d bytes per second", f.link.bytesPerSecond)
	case faultDistant:
		return "at a distant store"
	}
	return "passed"
}

// Predicate selects calls. It carries a description, so that a failing test can report which faults were injected.
type Predicate struct {
	text  string
	match func(Call) bool
}

// String describes the predicate.
func (p Predicate) String() string { return p.text }

// On selects the calls of an operation.
func On(operation objectstore.Operation) Predicate {
	return Predicate{text: "on " + string(operation), match: func(c Call) bool { return c.Operation == operation }}
}

// Always selects every call.
func Always() Predicate { return Predicate{text: "always", match: func(Call) bool { return true }} }

// KeyContains selects the calls whose key contains part.
func KeyContains(part string) Predicate {
	return Predicate{text: fmt.Sprintf("key contains %q", part), match: func(c Call) bool {
		return strings.Contains(c.Key, part)
	}}
}

// And selects the calls that all predicates select.
func And(predicates ...Predicate) Predicate {
	texts := make([]string, len(predicates))
	for i, predicate := range predicates {
		texts[i] = predicate.text
	}
	return Predicate{text: strings.Join(texts, " and "), match: func(c Call) bool {
		for _, predicate := range predicates {
			if !predicate.match(c) {
				return false
			}
		}
		return true
	}}
}

// Times counts the calls that predicate selects, starting at 1, and selects numbers first through last.
func Times(first, last int, predicate Predicate) Predicate {
	seen := 0 // guarded by Faulty.mu, which is held while match runs
	return Predicate{text: fmt.Sprintf("%s, times %d to %d", predicate.text, first, last), match: func(c Call) bool {
		if !predicate.match(c) {
			return false
		}
		seen++
		return first <= seen && seen <= last
	}}
}

// Rule applies a fault to the calls that a predicate selects.
type Rule struct {
	When Predicate
	Then Fault
}

// String describes the rule.
func (r Rule) String() string { return r.When.String() + ": " + r.Then.String() }

// Faulty is a bucket that injects faults. The first matching rule applies.
type Faulty struct {
	bucket objectstore.Bucket
	trace  func(Call, Fault) // may be nil

	mu     sync.Mutex // guards the fields below and the counters of Times predicates
	rules  []Rule
	number int
}

var _ objectstore.Bucket = (*Faulty)(nil)

// NewFaulty wraps bucket. trace, which may be nil, receives each call and its fault.
func NewFaulty(bucket objectstore.Bucket, trace func(Call, Fault), rules ...Rule) *Faulty {
	return &Faulty{bucket: bucket, trace: trace, rules: rules}
}

// SetRules replaces the rules.
func (f *Faulty) SetRules(rules ...Rule) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rules = rules
}

func (f *Faulty) decide(call *Call) Fault {
	f.mu.Lock()
	f.number++
	call.Number = f.number
	fault := Fault{}
	for _, rule := range f.rules {
		if rule.When.match(*call) {
			fault = rule.Then
			break
		}
	}
	f.mu.Unlock()
	if f.trace != nil {
		f.trace(*call, fault)
	}
	return fault
}

// run calls perform, or fails or delays it, according to the first rule that matches call.
func (f *Faulty) run(ctx context.Context, call Call, perform func() error) error {
	switch fault := f.decide(&call); fault.kind {
	case faultNone:
		return perform()
	case faultStall, faultDelay, faultSlow, faultDistant:
		if err := fault.wait(ctx, call); err != nil {
			return objectstore.LocalFailure(call.Operation, "faulty", call.Key, nil, err)
		}
		return perform()
	case faultLoseAnswer:
		if err := perform(); err != nil {
			return err
		}
		return f.failure(call, fault)
	default:
		return f.failure(call, fault)
	}
}

// wait blocks for as long as the fault delays the call, or until ctx is done. A stall ends only with ctx.
func (f Fault) wait(ctx context.Context, call Call) error {
	if f.kind == faultSlow {
		return f.link.carry(ctx, call.Bytes)
	}
	if f.kind == faultDistant {
		return f.model.serve(ctx, call.Bytes)
	}
	var over <-chan time.Time
	if f.kind == faultDelay {
		over = time.After(f.delay)
	}
	select {
	case <-over:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *Faulty) failure(call Call, fault Fault) error {
	return &objectstore.Error{Operation: call.Operation, Bucket: "faulty", Key: call.Key, Status: "injected",
		Kind: objectstore.ErrUnavailable,
		Err:  errors.New(fault.String())}
}

// Put implements Bucket.
func (f *Faulty) Put(
	ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions,
) error {
	return f.run(ctx, Call{Operation: objectstore.OpPut, Key: key, Bytes: size}, func() error {
		return f.bucket.Put(ctx, key, body, size, options)
	})
}

// PutIfAbsent implements Bucket.
func (f *Faulty) PutIfAbsent(ctx context.Context, key string, data []byte) (created bool, err error) {
	err = f.run(ctx, Call{Operation: objectstore.OpPutIfAbsent, Key: key, Bytes: int64(len(data))}, func() error {
		created, err = f.bucket.PutIfAbsent(ctx, key, data)
		return err
	})
	return created && err == nil, err
}

// Get implements Bucket.
func (f *Faulty) Get(ctx context.Context, key string, offset int64, dst []byte) (n int, err error) {
	call := Call{Operation: objectstore.OpGet, Key: key, Offset: offset, Bytes: int64(len(dst))}
	fault := f.decide(&call)
	switch fault.kind {
	case faultNone:
		return f.bucket.Get(ctx, key, offset, dst)
	case faultStall, faultDelay, faultSlow, faultDistant:
		if err := fault.wait(ctx, call); err != nil {
			return 0, objectstore.LocalFailure(objectstore.OpGet, "faulty", key, nil, err)
		}
		return f.bucket.Get(ctx, key, offset, dst)
	case faultCut:
		n, err = f.bucket.Get(ctx, key, offset, dst[:min(fault.bytes, len(dst))])
		if err != nil || n == len(dst) {
			return n, err
		}
	}
	return n, f.failure(call, fault)
}

// Stat implements Bucket.
func (f *Faulty) Stat(ctx context.Context, key string) (info objectstore.ObjectInfo, err error) {
	err = f.run(ctx, Call{Operation: objectstore.OpStat, Key: key}, func() error {
		info, err = f.bucket.Stat(ctx, key)
		return err
	})
	return info, err
}

// List implements Bucket. Under the LoseAnswer fault, it visits all objects and then fails.
func (f *Faulty) List(ctx context.Context, prefix, startAfter string, visit func(objectstore.ObjectInfo) error) error {
	return f.run(ctx, Call{Operation: objectstore.OpList, Key: prefix}, func() error {
		return f.bucket.List(ctx, prefix, startAfter, visit)
	})
}

// Delete implements Bucket.
func (f *Faulty) Delete(ctx context.Context, keys ...string) error {
	call := Call{Operation: objectstore.OpDelete}
	if len(keys) > 0 {
		call.Key = keys[0]
	}
	return f.run(ctx, call, func() error { return f.bucket.Delete(ctx, keys...) })
}

// ListVersions implements Versions.
func (f *Faulty) ListVersions(ctx context.Context, prefix string, visit func(objectstore.Version) error) error {
	return f.run(ctx, Call{Operation: objectstore.OpList, Key: prefix}, func() error {
		return objectstore.VersionsOf(f.bucket).ListVersions(ctx, prefix, visit)
	})
}

// DeleteVersion implements Versions.
func (f *Faulty) DeleteVersion(ctx context.Context, version objectstore.Version) error {
	return f.run(ctx, Call{Operation: objectstore.OpDelete, Key: version.Key}, func() error {
		return objectstore.VersionsOf(f.bucket).DeleteVersion(ctx, version)
	})
}
