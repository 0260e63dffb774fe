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

// defaultSortBytes is the default of Options.SortBytes. It is enough to sort about 30 GiB of changes in a single merge
// pass.
const defaultSortBytes = 32 << 20

var errNoKey = errors.New("the record has no key, which an upsert requires")

// Decoder decodes a record into an event, which is valid until the next call.
type Decoder interface {
	Decode(record *columns.Record) (*connect.Event, error)
}

// Options configures the upserts of one export run.
type Options struct {
	Columns columns.Schema // the columns to write, with the table's field ids
	Topic   string
	Decoder Decoder
	Files   rewrite.Rewriter
	// RewriteFiles selects copy-on-write: data files with replaced or deleted rows are rewritten, instead of getting
	// delete files.
	RewriteFiles bool
	// From holds the offset in each partition at which the run starts.
	From map[int32]int64
	// LostEnds holds the offset in each partition below which the log has lost exported records. Lower offsets may have
	// been used twice, so they do not give the order of records.
	LostEnds map[int32]int64
	// Recreated is true if the table may have rows of an earlier topic with the same name.
	Recreated bool
	// History is the Result.Learnt of the previous run. This run may modify it.
	History History
	// RememberRemovals records deleted keys in the History, so that an older record in another partition cannot bring them
	// back. It is needed if the topic has several partitions.
	RememberRemovals bool
	// NewFields are the record fields that had no column before this run. If a source table is not in the History yet,
	// they are treated as newly added to it.
	NewFields []string
	// IgnoreAlterations leaves earlier rows as they are when the columns of their source table change.
	IgnoreAlterations bool
	// HasMarks is true if earlier runs have marked rows with a firn.placeholder or firn.uncertain header.
	HasMarks bool
	// SortBytes is the memory for sorting the changes by key; 0 means 32 MiB. The auxiliary sorts together use at most as
	// much again.
	SortBytes int
}

// Changes collects the records of one export run, to apply them to a table as upserts. It is not safe for concurrent
// use.
type Changes struct {
	Options
	layout      layout
	rows        *columns.Rows // a buffer for one row
	sorted      *spill.Sorter // the encoded row versions, sorted by record key
	nulls       []byte        // an encoded row in which every column is null
	identity    identity
	history     History
	origins     origins
	spans       map[string]*nameSpan
	truncations []truncation
	pending     []tableAlterations
	settled     bool // true once settle has added the run's schemas and truncations to history

	incomplete int64 // the number of events in which Debezium omitted unchanged large values
	inherited  []int // the leaf columns to read from old rows, to fill in unavailable fields
	moves      moves
	// True if the source is known to be PostgreSQL, where Debezium's placeholder for an unavailable value never stands for
	// a null.
	postgres bool

	holeEnds             map[int32]int64
	compacted, witnessed bool

	keySchema       any // the key schema that Witness saw last
	mixedKeySchemas bool
	newKeyField     string

	added               version
	entry, sourceHeader []byte
	headers             []columns.Header

	prepared *Result
}

// New returns an empty Changes. The caller must close it.
func New(options Options) *Changes {
	options.SortBytes = cmp.Or(options.SortBytes, defaultSortBytes)
	options.Columns = options.Columns.Clone()
	for i := range options.Columns {
		c := &options.Columns[i]
		c.Bounded = c.Bounded || c.Holds == columns.Key
	}
	c := &Changes{
		Options: options, layout: newLayout(options.Columns), rows: columns.NewRows(options.Columns, options.Topic),
		history: options.History.writable(), spans: map[string]*nameSpan{},
		origins: origins{index: map[originID]int{}, previous: map[string]sighting{}},
		moves:   moves{byOldKey: map[string][]int{}}, holeEnds: map[int32]int64{}, sourceHeader: []byte(sourceHeader),
	}
	c.forgetHoles()
	c.sorted, c.nulls = c.newSorter(1), c.layout.appendRow(nil, c.rows)
	return c
}

func (c *Changes) newSorter(share int) *spill.Sorter {
	return spill.NewSorter(c.Files.FS, c.Files.Scratch, c.SortBytes/share)
}

// Close frees the scratch files.
func (c *Changes) Close() { c.sorted.Close() }

// Add adds a record. If the record is rejected, reason says why; err reports a failure to write a scratch file. Records
// must be added one partition at a time, in offset order, and before Prepare.
func (c *Changes) Add(record *columns.Record) (reason, err error) {
	event, reason := c.Decoder.Decode(record)
	if reason != nil {
		return reason, nil
	}
	v := &c.added
	v.place = place{record.Partition, record.Offset, record.Timestamp, event.Processed}
	v.remove()
	v.holeEnd = c.holeBefore(v.place)
	c.seeName(event, v.place)
	switch {
	case event.Truncate:
		c.addTruncation(truncation{string(event.Source), v.place})
		return nil, nil
	case event.Record.Key == nil:
		return errNoKey, nil
	case event.Record.Value != nil:
		defer c.rows.Reset()
		if len(event.Source) > 0 {
			c.nameSource(&event.Record, event.Source)
		}
		if reason := c.rows.Add(&event.Record); reason != nil {
			return reason, nil
		}
		v.row, v.origin = c.layout.appendRow(v.row, c.rows), c.origins.see(event, v.place, c.rows)
		c.seeZeros(&c.origins.list[v.origin], v.place)
	}
	if len(event.Unavailable) > 0 {
		c.noteUnavailable(event)
	}
	key := c.identity.ofEvent(event)
	c.seeKeyFields(event, key, v.place)
	c.entry = v.append(c.entry[:0])
	return nil, c.sorted.Add(key, c.entry)
}

func (c *Changes) noteUnavailable(event *connect.Event) {
	c.incomplete++
	if c.incomplete == 1 {
		c.inherited = []int{c.layout.other}
	}
	c.added.move, c.postgres = c.addMove(event, c.added.place), c.postgres || event.LSN != 0
	for _, name := range event.Unavailable {
		field := c.rows.FieldOf(&event.Record, name)
		c.added.absent = append(c.added.absent, absent{field: field})
		for _, leaf := range c.layout.fields[field] {
			if !slices.Contains(c.inherited, leaf) {
				c.inherited = append(c.inherited, leaf)
			}
		}
	}
}

// TakeMisfits returns and resets the counts of the added records' values that did not fit their columns and went to the
// column "other".
func (c *Changes) TakeMisfits() []columns.Misfit { return c.rows.TakeMisfits() }
