package importer

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// statePartBytes is the maximum amount of a Writer's state that is stored in one committed offset's metadata. It leaves
// space for one page of imported offset ranges (see page) within the default offset.metadata.max.bytes.
const statePartBytes = 2400

// stateGroup returns the name of the consumer group that stores the given additional part of a Writer's state. Each
// part has its own group, because a group holds only one offset per partition and the topic may have too few
// partitions.
func (p *producer) stateGroup(part int) string { return fmt.Sprintf("%s-%d", p.group, part) }

// writePosition adds the position and the imported offset ranges m to the transaction, as offset commits. A state
// longer than statePartBytes is split across additional groups.
func (p *producer) writePosition(at position, m marks) error {
	state := at.State
	part := func(n int) string { return state[n*statePartBytes : min((n+1)*statePartBytes, len(state))] }
	at.State, at.MoreState = part(0), max(len(state)-1, 0)/statePartBytes
	for n := 1; n <= at.MoreState; n++ {
		if err := p.writeOffsets(p.stateGroup(n), at.row, []string{part(n)}); err != nil {
			return err
		}
	}
	return p.writeOffsets(p.group, at.row, at.metadata(m))
}

// readState appends the remaining parts of a Writer's state, which are stored in additional groups, to
// p.committed.State. It sets p.incomplete if a part is missing or is from another transaction.
func (p *producer) readState() error {
	for n := 1; n <= p.committed.MoreState; n++ {
		offsets, err := p.fetchOffsets(kadm.RequireStable(p.client.Ctx), p.stateGroup(n))
		offset, found := offsets.Lookup(p.topic, 0)
		if err = cmp.Or(err, offset.Err); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return err
		}
		p.committed.State += offset.Metadata
		p.incomplete = p.incomplete || !found || offset.At != p.committed.row
	}
	return nil
}
