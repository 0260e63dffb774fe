package image

import (
	"cmp"
	"slices"
)

// maxOutcomes limits the outcomes of a deleted topic. The producers of a new topic with its name add theirs for as long
// as a last upload is pending, but the transactions that were open at the deletion end first.
const maxOutcomes = 10_000

// Outcome is the content of a transaction marker that a deleted topic could not get.
type Outcome struct {
	ProducerID int64
	Epoch      int16 // the producer epoch of the marker
	Bumped     bool  // Epoch is one above that of the transaction's records (KIP-890)
	Committed  bool
}

// Ends reports whether the outcome applies to records of its producer that have the given epoch.
func (o Outcome) Ends(epoch int16) bool {
	if o.Bumped {
		return o.Epoch-1 == epoch
	}
	return o.Epoch == epoch
}

func (d *DeletedTopic) findOutcome(producerID int64) (int, bool) {
	return slices.BinarySearchFunc(d.Outcomes, producerID, func(o Outcome, id int64) int {
		return cmp.Compare(o.ProducerID, id)
	})
}

// Outcome returns the outcome of a producer's first transaction that has ended since the deletion.
func (d *DeletedTopic) Outcome(producerID int64) (Outcome, bool) {
	if i, found := d.findOutcome(producerID); found {
		return d.Outcomes[i], true
	}
	return Outcome{}, false
}

// WantsOutcome reports whether a producer's next outcome is to be saved. Only its first one is: later transactions
// belong to a new topic with the same name, and may have the same epoch.
func (d *DeletedTopic) WantsOutcome(producerID int64) bool {
	_, found := d.findOutcome(producerID)
	return !found && len(d.Outcomes) < maxOutcomes && d.Pending()
}

// WithOutcome returns a copy of d with the outcome of another producer.
func (d *DeletedTopic) WithOutcome(outcome Outcome) *DeletedTopic {
	next := *d
	i, _ := d.findOutcome(outcome.ProducerID)
	next.Outcomes = slices.Concat(d.Outcomes[:i], []Outcome{outcome}, d.Outcomes[i:])
	return &next
}
