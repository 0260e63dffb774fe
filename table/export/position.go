package export

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/table/iceberg"
)

// The keys under which a table stores its export position. They are in the summaries of firn's snapshots, and for the
// last commit in the table's properties.
const (
	keyPlan       = "firn.plan"
	keyNumber     = "firn.number"
	keyTopicID    = "firn.topic-id"
	keyPartitions = "firn.partitions"
	keyPlannedMs  = "firn.planned-ms"
	keyNext       = "firn.next"
)

// Keys that appear only in snapshot summaries, not in table properties.
const (
	keyPartial  = "firn.partial"  // set if keyNext lists only the partitions that the commit advanced
	keyPrevious = "firn.previous" // the id of the previous plan
	// The Marks of the advanced partitions before the commit; absent in maintenance snapshots.
	keyFrom = "firn.from"
)

const (
	// maxSummaryPartitions is the partition count above which most snapshot summaries list only the partitions that their
	// commit advanced. This keeps the table's metadata small.
	maxSummaryPartitions = 100
	// fullSummaryInterval is the number of commits between snapshot summaries that list all partitions, for a topic with
	// more than maxSummaryPartitions.
	fullSummaryInterval = 100
	noEpoch             = -1
)

// Mark is the offset at which an export continues in a partition.
type Mark struct {
	Offset int64
	// Epoch is the epoch of a leader whose log had all records below Offset, or −1. EpochStart is where that epoch
	// started, but at most Offset.
	Epoch      int32
	EpochStart int64
}

// Marks maps each partition to the position at which its export continues. Its text form is a comma-separated list of
// PARTITION:OFFSET[:EPOCH:EPOCH-START].
type Marks map[int32]Mark

// String formats m as a comma-separated list of PARTITION:OFFSET[:EPOCH:EPOCH-START].
func (m Marks) String() string {
	var items []string
	for _, partition := range slices.Sorted(maps.Keys(m)) {
		mark := m[partition]
		item := fmt.Sprintf("%d:%d", partition, mark.Offset)
		if mark.Epoch != noEpoch {
			item += fmt.Sprintf(":%d:%d", mark.Epoch, mark.EpochStart)
		}
		items = append(items, item)
	}
	return strings.Join(items, ",")
}

// MarshalText implements encoding.TextMarshaler.
func (m Marks) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *Marks) UnmarshalText(text []byte) error {
	*m = Marks{}
	for item := range strings.FieldsFuncSeq(string(text), func(r rune) bool { return r == ',' }) {
		var partition int32
		mark := Mark{Epoch: noEpoch}
		_, _ = fmt.Sscanf(item, "%d:%d:%d:%d", &partition, &mark.Offset, &mark.Epoch, &mark.EpochStart)
		if (Marks{partition: mark}).String() != item || strings.Contains(item, "-") {
			return fmt.Errorf("%.50q is not PARTITION:OFFSET[:EPOCH:EPOCH-START]", item)
		}
		(*m)[partition] = mark
	}
	return nil
}

func (m Marks) offsets() map[int32]int64 {
	offsets := make(map[int32]int64, len(m))
	for partition, mark := range m {
		offsets[partition] = mark.Offset
	}
	return offsets
}

// position records how far a topic has been exported to a table: the last committed plan, and the next offset of each
// partition. plan is empty before the first commit.
type position struct {
	plan               string
	number, partitions int
	topicID            string
	plannedMs          int64
	next               Marks
}

func (p *position) values() map[string]string {
	return map[string]string{
		keyPlan: p.plan, keyNumber: strconv.Itoa(p.number), keyTopicID: p.topicID, keyNext: p.next.String(),
		keyPartitions: strconv.Itoa(p.partitions), keyPlannedMs: strconv.FormatInt(p.plannedMs, 10),
	}
}

// summary returns the position as snapshot summary entries. With many partitions, it usually lists only those in moved.
// It lists all if the table's catalog limits the metadata, because a partial summary keeps earlier ones from expiring.
func (p *position) summary(table *iceberg.Table, moved Marks) map[string]string {
	values := p.values()
	if len(p.next) > maxSummaryPartitions && table.MaxMetadataBytes == 0 &&
		(len(moved) == 0 || p.number%fullSummaryInterval != 1) {
		next := Marks{}
		for partition := range moved {
			next[partition] = p.next[partition]
		}
		values[keyNext], values[keyPartial] = next.String(), "true"
	}
	return values
}

func parsePosition(values map[string]string) (p position, err error) {
	if p.plan, p.topicID = values[keyPlan], values[keyTopicID]; p.plan == "" {
		return position{}, nil
	}
	var errs [5]error
	p.number, errs[0] = strconv.Atoi(values[keyNumber])
	p.partitions, errs[1] = strconv.Atoi(values[keyPartitions])
	p.plannedMs, errs[2] = strconv.ParseInt(values[keyPlannedMs], 10, 64)
	errs[3] = p.next.UnmarshalText([]byte(values[keyNext]))
	if p.number < 1 || p.topicID == "" || len(p.next) == 0 && values[keyPartial] == "" {
		errs[4] = errors.New("a value is missing")
	}
	if err := errors.Join(errs[:]...); err != nil {
		return p, fmt.Errorf("the table's position after plan %.50s is %w: %w", p.plan, errDamaged, err)
	}
	return p, nil
}

var errLostPosition = errors.New("the table was rolled back, and the snapshots that record its position have " +
	"expired: export to another table")

// positionOf returns the export position of a table's main branch, so rolling the table back also rewinds the position.
// guessed is true if no snapshot records the position and it was taken from the table's properties, which a rollback
// does not change.
func positionOf(table *iceberg.Table) (p position, guessed bool, err error) {
	last, err := parsePosition(table.Properties)
	if err != nil {
		return p, false, err
	}
	for s := range table.Ancestors() {
		more, err := parsePosition(s.Summary)
		switch {
		case err != nil:
			return p, false, err
		case more.plan == "":
			continue
		case p.plan == "" && more.plan == last.plan:
			return last, false, nil
		case p.plan == "":
			p = more
		default:
			maps.Copy(more.next, p.next)
			p.next = more.next
		}
		if s.Summary[keyPartial] == "" {
			return p, false, nil
		}
	}
	undone, known, err := undoRolledBack(table, last)
	switch {
	case err != nil:
		return p, false, err
	case p.plan == "":
		return undone, !known && last.plan != "", nil
	case p.plan != undone.plan || p.topicID != undone.topicID:
		return p, false, errLostPosition
	}
	p.next = undone.next
	return p, false, nil
}

// undoRolledBack derives the main branch's position from p, the position of the last commit, by undoing each snapshot
// that was rolled back. known is true if it finds such snapshots.
func undoRolledBack(table *iceberg.Table, p position) (_ position, known bool, err error) {
	main, oldest := map[int64]bool{}, int64(0)
	for s := range table.Ancestors() {
		main[s.ID], oldest = true, s.SequenceNumber
		if s.ParentID != nil {
			main[*s.ParentID] = true
		}
	}
	var left []*iceberg.Snapshot
	for s := range table.AncestorsOf(commitOf(table, p.plan)) {
		if main[s.ID] {
			break
		}
		left = append(left, s)
		known = known || s.SequenceNumber > oldest || s.ParentID != nil && main[*s.ParentID]
	}
	// Not a rollback: these are old snapshots of the main branch, such as one that a tag has kept from expiring.
	if !known {
		return p, false, nil
	}
	// Expiry has removed snapshots between the main branch and these, so their commits cannot be undone.
	if first := left[len(left)-1]; first.ParentID == nil || !main[*first.ParentID] {
		return p, false, errLostPosition
	}
	for _, s := range left {
		if s.Summary[keyFrom] == "" {
			continue
		}
		var from Marks
		if err := from.UnmarshalText([]byte(s.Summary[keyFrom])); err != nil {
			return p, false, fmt.Errorf("%s of snapshot %d is %w: %w", keyFrom, s.ID, errDamaged, err)
		}
		maps.Copy(p.next, from)
		p.plan, p.number, p.plannedMs = s.Summary[keyPrevious], p.number-1, 0
	}
	return p, true, nil
}

// commitOf returns the snapshot, in any branch, that committed the plan with the given id, or nil if the table's
// metadata has no such snapshot.
func commitOf(table *iceberg.Table, plan string) *iceberg.Snapshot {
	for _, s := range slices.Backward(table.Snapshots) {
		if s.Summary[keyPlan] == plan && s.Summary[keyFrom] != "" {
			return s
		}
	}
	return nil
}

// isInMain reports whether an unexpired snapshot of the main branch records the plan with the given id.
func isInMain(table *iceberg.Table, plan string) bool {
	for s := range table.Ancestors() {
		if s.Summary[keyPlan] == plan {
			return true
		}
	}
	return false
}

// wasCommitted reports whether a table shows that a plan was ever committed, even if it was rolled back.
func wasCommitted(table *iceberg.Table, plan string) bool {
	return table.Properties[keyPlan] == plan ||
		slices.ContainsFunc(table.Snapshots, func(s *iceberg.Snapshot) bool { return s.Summary[keyPlan] == plan })
}
