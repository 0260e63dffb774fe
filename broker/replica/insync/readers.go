package insync

import (
	"github.com/firnlog/firn/internal/kafka"
)

// InSync yields the id and log end offset of each follower that consumers may be redirected to. Such a follower is in
// the ISR, has fetched in this leader epoch, and is not Barred.
func (l *Ledger) InSync(yield func(id kafka.BrokerID, endOffset int64) bool) {
	for i := range l.followers {
		if f := &l.followers[i]; l.inSync(f) && l.admissible(f) && !yield(f.ID, f.end) {
			return
		}
	}
}
