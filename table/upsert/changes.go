package upsert

import (
	"cmp"
	"errors"
	"slices"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/connect"
	"github.com/firnlog/firn/table/rewrite"
	"github.com/firnlog/firn/table/spill"
)

// defaultSortBytes of changes are sorted at a time. One merge then takes about 30 GiB of them.
const defaultSortBytes = 32 << 20

var errNoKey = errors.New("the record has no key, which an upsert requires")

// Decoder returns the event of a record, which is valid until the next call, or the reason why it has none.
type Decoder interface {
	Decode(record *columns.Record) (*connect.Event, error)
}

// Options describe a run.
type Options struct {
	Columns columns.Schema // with the table's field ids
	Topic   string
	Decoder Decoder
	Files   rewrite.Rewriter
	// RewriteFiles replaces the files that lose rows, instead of writing delete files for them.
	RewriteFiles bool
	// ReplaceAll removes all existing rows, because the changes are the whole topic.
	ReplaceAll bool
	// SortBytes is the memory for sorting changes; the other sorts together take less. 0 means 32 MiB.
	SortBytes int
}

// Changes collects the records of a run. It is not for concurrent use.
type Changes struct {
	Options
	layout      layout
	rows        *columns.Rows // one at a time
	sorted      *spill.Sorter // versions by key
	truncations truncations
	incomplete  int64  // versions with unavailable fields
	inherited   []span // the leaves that those may need of an old row
	added       version
	entry       []byte

	prepared *Result
}

// New returns an empty collection. It must be closed.
func New(options Options) *Changes {
	options.SortBytes = cmp.Or(options.SortBytes, defaultSortBytes)
	options.Columns = options.Columns.Clone()
	for i := range options.Columns {
		c := &options.Columns[i]
		c.Bounded = c.Bounded || c.Holds == columns.Key
	}
	c := &Changes{
		Options: options, layout: newLayout(options.Columns), rows: columns.NewRows(options.Columns, options.Topic),
		truncations: truncations{},
	}
	c.sorted = c.newSorter(1)
	return c
}

func (c *Changes) newSorter(share int) *spill.Sorter {
	return spill.NewSorter(c.Files.FS, c.Files.Scratch, c.SortBytes/share)
}

// Close frees the scratch files.
func (c *Changes) Close() { c.sorted.Close() }

// Add adds a record, or returns the reason why it is a dead letter. Records must come partition by partition, in the
// order of their offsets, and before Prepare.
func (c *Changes) Add(record *columns.Record) (reason, err error) {
	event, reason := c.Decoder.Decode(record)
	if reason != nil {
		return reason, nil
	}
	v := &c.added
	v.place = place{record.Partition, record.Offset, record.Timestamp, event.Processed}
	v.row, v.unavailable = v.row[:0], v.unavailable[:0]
	switch {
	case event.Truncate:
		c.truncations[record.Partition] = v.place
		return nil, nil
	case event.Record.Key == nil:
		return errNoKey, nil
	case event.Record.Value != nil:
		defer c.rows.Reset()
		if reason := c.rows.Add(&event.Record); reason != nil {
			return reason, nil
		}
		v.row = c.layout.appendRow(v.row, c.rows)
	}
	if len(event.Unavailable) > 0 {
		c.noteUnavailable(event)
	}
	c.entry = v.append(c.entry[:0])
	return nil, c.sorted.Add(event.Record.Key, c.entry)
}

func (c *Changes) noteUnavailable(event *connect.Event) {
	if c.incomplete++; c.incomplete == 1 {
		c.inherited = []span{{c.layout.other, c.layout.other + 1}}
	}
	for _, name := range event.Unavailable {
		field := c.rows.FieldOf(&event.Record, name)
		c.added.unavailable = append(c.added.unavailable, unchanged{field: field})
		if leaves, known := c.layout.fields[field]; known && !slices.Contains(c.inherited, leaves) {
			c.inherited = append(c.inherited, leaves)
		}
	}
}

// TakeMisfits returns the values of the added records that are only in the column "other".
func (c *Changes) TakeMisfits() []columns.Misfit { return c.rows.TakeMisfits() }
