package simulation

import (
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ledger has the records of one partition that were acknowledged to a producer or returned to a consumer.
type ledger struct {
	mu    sync.Mutex // guards the field below
	known map[int64]fact
}

type fact struct{ key, value, how string }

// note adds a committed record to the ledger, and fails the run if its offset had another record before.
func (p *partition) note(a *actor, record *kgo.Record, how string) {
	now := fact{string(record.Key), string(record.Value), how}
	p.ledger.mu.Lock()
	defer p.ledger.mu.Unlock()
	before, known := p.ledger.known[record.Offset]
	if known && (before.key != now.key || before.value != now.value) {
		a.failf("offset %d of %v was %s as %.40q, and is now %s as %.40q", record.Offset, p, before.how, before.value,
			how, now.value)
	}
	if p.ledger.known == nil {
		p.ledger.known = map[int64]fact{}
	}
	if !known {
		p.ledger.known[record.Offset] = now
	}
}

// compare fails the run if the contents of a partition lack or contradict a record of the ledger that they must have.
func (p *partition) compare(a *actor, c contents) {
	present := map[int64]bool{}
	for _, record := range c.records {
		present[record.Offset] = true
		p.note(a, record, "read")
	}
	p.ledger.mu.Lock()
	defer p.ledger.mu.Unlock()
	for _, offset := range slices.Sorted(maps.Keys(p.ledger.known)) {
		if !present[offset] {
			a.failf("offset %d of %v was %s, and is missing from [%d, %d)", offset, p, p.ledger.known[offset].how, c.start, c.end)
		}
	}
}
