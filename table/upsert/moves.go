package upsert

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/table/connect"
	"github.com/firnlog/firn/table/spill"
)

const (
	// maxMoveBytes limits the memory for tracking primary key changes, to about 200,000 per run. The rows of further key
	// changes keep Debezium's placeholders, and count as misfits.
	maxMoveBytes = 32 << 20
	moveBytes    = 150 // the estimated memory for one primary key change, excluding the old key's bytes
	// maxHistoryMoves limits History.Moves to about 250 KiB. Debezium repeats only the events since it last stored
	// its offset.
	maxHistoryMoves = 10_000
)

// moves tracks the primary key changes whose events omit unchanged large values, which must be taken from the row under
// the old key. They are numbered from 1.
type moves struct {
	places   []place // the positions of the events that create the new rows
	byOldKey map[string][]int
	bytes    int
}

// addMove registers an event as a primary key change and returns its number. It returns 0 if the event has no old key,
// if maxMoveBytes is exceeded, or if Debezium is repeating the event after a restart. In that last case the old key may
// belong to another row by now, and the new key already has the values.
func (c *Changes) addMove(event *connect.Event, at place) int {
	m, oldKey := &c.moves, c.identity.of(event.OldKey())
	offset, seen := c.history.Moves[event.LSN]
	if oldKey == nil || m.bytes > maxMoveBytes || seen && offset != at.Offset {
		return 0
	}
	if event.LSN != 0 {
		c.history.Moves[event.LSN] = at.Offset
	}
	m.places, m.bytes = append(m.places, at), m.bytes+moveBytes+len(oldKey)
	m.byOldKey[string(oldKey)] = append(m.byOldKey[string(oldKey)], len(m.places))
	return len(m.places)
}

func (h *History) trimMoves() {
	positions := slices.Sorted(maps.Keys(h.Moves))
	for _, position := range positions[:max(len(positions)-maxHistoryMoves, 0)] {
		delete(h.Moves, position)
	}
}

func (m *moves) sort(numbers []int) {
	slices.SortStableFunc(numbers, func(a, b int) int { return m.places[a-1].compareEvents(m.places[b-1]) })
}

// donors stores, for each primary key change, the row that was deleted under the old key.
type donors struct {
	file   spill.File
	byMove map[int]donor
	entry  []byte
	loaded version
}

type donor struct {
	position, size int64
	doubtful       bool
}

func (d *donors) store(move int, v *version, doubtful bool) error {
	d.entry = v.append(d.entry[:0])
	d.byMove[move] = donor{d.file.Size(), int64(len(d.entry)), doubtful}
	_, err := d.file.Write(d.entry)
	return err
}

func (d *donors) read(at donor, v *version) error {
	d.entry = slices.Grow(d.entry[:0], int(at.size))[:at.size]
	if n, err := d.file.ReadAt(d.entry, at.position); n < len(d.entry) {
		return fmt.Errorf("read a scratch file: %w", err)
	}
	v.decode(d.entry)
	return nil
}

// complete fills in the omitted values of a version created by a primary key change, from the row under the old key.
// Fields that the old row also lacked stay in the state sought.
func (d *donors) complete(l *layout, v *version) error {
	if v.move == 0 || d.byMove[v.move].size == 0 {
		return nil
	}
	at := d.byMove[v.move]
	if err := d.read(at, &d.loaded); err != nil {
		return err
	}
	v.take(l, &d.loaded, at.doubtful, func(own, theirs absent) bool {
		return own.state == sought && theirs.state != placeholder
	})
	return nil
}

// findDonors fills a.donors with the row that each primary key change deleted, by replaying the versions of each old
// key. It then propagates values through rows whose key changed several times.
func (a *attempt) findDonors(ctx context.Context) error {
	if len(a.moves.places) == 0 {
		return nil
	}
	changes, err := a.sorted.Open(ctx)
	if err != nil {
		return err
	}
	old, err := a.candidates.Open(ctx)
	if err != nil {
		return err
	}
	var all []int
	for more, moreOld := changes.Next(), old.Next(); more && err == nil; {
		r := replay{attempt: a, moves: a.moves.byOldKey[string(changes.Key)]}
		if len(r.moves) == 0 {
			more = changes.Next()
			continue
		}
		a.moves.sort(r.moves)
		all = append(all, r.moves...)
		for ; moreOld && bytes.Compare(old.Key, changes.Key) <= 0; moreOld = old.Next() {
			if bytes.Equal(old.Key, changes.Key) {
				r.row.decode(old.Value[addressBytes:])
				r.start = r.row.place
			}
		}
		more, err = r.run(changes)
	}
	if err := cmp.Or(err, changes.Err(), old.Err()); err != nil {
		return err
	}
	a.moves.sort(all)
	return a.donors.chain(&a.layout, all)
}

func (d *donors) chain(l *layout, moves []int) error {
	var v version
	for _, move := range moves {
		at, stored := d.byMove[move]
		if !stored {
			continue
		}
		err := d.read(at, &v)
		if err == nil && v.move != 0 {
			completeErr := d.complete(l, &v)
			storeErr := d.store(move, &v, at.doubtful)
			err = cmp.Or(completeErr, storeErr)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replay steps through the versions of one key that was the old key in a primary key change.
type replay struct {
	attempt *attempt
	moves   []int // the key changes that are not replayed yet
	row     version
	start   place // the position of the row's first version
	// deleted is set once the row is deleted. doubtful is set if some of its versions may be missing or out of order.
	deleted, doubtful bool
}

// run replays all entries with the cursor's current key, and reports whether another key follows.
func (r *replay) run(changes *spill.Cursor) (more bool, err error) {
	var v version
	key := bytes.Clone(changes.Key)
	for more = true; more && err == nil && bytes.Equal(changes.Key, key); more = changes.Next() {
		r.attempt.load(&v, changes.Value)
		if v.origin == witness {
			continue
		}
		for len(r.moves) > 0 && err == nil {
			order := r.attempt.moves.places[r.moves[0]-1].compareEvents(v.place)
			if order > 0 || len(v.row) == 0 && r.deleted || order == 0 && !r.deleted {
				break
			}
			r.doubtful = r.doubtful || order == 0
			err = r.donate()
		}
		r.apply(&v)
	}
	if err == nil && len(r.moves) > 0 {
		err = r.donate()
	}
	return more, err
}

// donate stores r.row as the source of omitted values for the next primary key change. It does so only if the row's
// deletion was seen, because otherwise this may not be its last version.
func (r *replay) donate() error {
	move := r.moves[0]
	r.moves = r.moves[1:]
	if !r.deleted || len(r.row.row) == 0 {
		return nil
	}
	defer r.row.remove()
	return r.attempt.donors.store(move, &r.row, r.doubtful)
}

func (r *replay) apply(v *version) {
	if len(v.row) == 0 {
		r.doubtful, r.deleted = r.doubtful || v.followsHole(r.start), true
		return
	}
	if r.deleted || len(r.row.row) == 0 || v.move != 0 {
		r.start, r.deleted, r.doubtful = v.place, false, false
	} else {
		v.inherit(&r.attempt.layout, &r.row, false)
		v.move, r.doubtful = r.row.move, r.doubtful || v.compareEvents(r.row.place) < 0
	}
	r.row, *v = *v, r.row
}
