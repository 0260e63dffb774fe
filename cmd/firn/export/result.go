package export

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/table/source"
)

// result describes what `firn export`, `export run` or `export commit` has written.
type result struct {
	Topic string `json:"topic"`
	To    string `json:"to"`
	export.Totals
	// BucketBytes and BrokerBytes count the bytes that this process has read from the bucket and from brokers.
	BucketBytes int64 `json:"bucket_bytes"`
	BrokerBytes int64 `json:"broker_bytes"`

	// Table is set for an Iceberg table.
	Table *printedTable `json:"table,omitempty"`
	// CompleteThrough is a time in RFC 3339. The destination has every selected record that was committed before it, apart
	// from accepted misfits.
	CompleteThrough string `json:"complete_through,omitempty"`
	// TableMisfits lists all that the destination lacks, including what earlier runs have left out and what is accepted.
	// MisfitCount is their sum.
	TableMisfits []columns.Misfit `json:"table_misfits,omitempty"`
	MisfitCount  int64            `json:"misfit_count"`
	// Reason says why the destination is incomplete. It is empty if all misfits are accepted.
	Reason string `json:"reason,omitempty"`
	// Diverged lists exported offset ranges whose records the log has since lost. Their rows remain in the table.
	Diverged []export.Range `json:"diverged,omitempty"`
	// Unverified are exported offsets whose records may since have been replaced by a restore or an election. They are
	// not exported again.
	Unverified []export.Range `json:"unverified,omitempty"`
	// Waiting lists offset ranges that were deleted before their export, but that an undo can still restore. The export
	// does not advance past them while an undo is possible.
	Waiting []export.Range `json:"waiting,omitempty"`
	// Skipped counts the records that this process has left out because of --skip-where-errors.
	Skipped int64 `json:"skipped,omitempty"`

	split  bool // true for the result of `export run`, which is not committed yet
	brief  bool // omit the example queries
	layout export.Layout
	unread error // names the records that only the backup has
	held   error // set if a transaction has outlasted --timeout
}

func (s *session) newResult(topic string) *result {
	totals := export.Totals{Gaps: []export.Range{}, Misfits: []columns.Misfit{}}
	r := &result{Topic: topic, To: s.destination.String(), Totals: totals, unread: s.in.Unread.Err(topic)}
	if s.Table != nil && s.Table.Loaded() != nil {
		table := s.Table.Loaded()
		r.Table = &printedTable{table.Location, table.MetadataLocation, s.destination, s.catalog}
	}
	return r
}

func (r *result) setCompleteness(c export.Completeness) {
	r.CompleteThrough = export.FormatTime(c.Through)
	r.TableMisfits, r.MisfitCount = c.Misfits, export.CountMisfits(c.Misfits)
	if reason, flag := c.Reason(); reason != "" {
		r.Reason = reason + "; an export with " + flag + " accepts that"
	}
}

func (r *result) countReads(from *source.Topic) {
	r.BucketBytes, r.BrokerBytes = from.BucketBytes.Load(), from.BrokerBytes.Load()
}

// WriteText prints the result as text.
func (r *result) WriteText(w io.Writer) (err error) {
	for _, gap := range r.Gaps {
		fmt.Fprintf(w, "missing: %s\n", gap)
	}
	if r.Rows == 0 {
		_, err = fmt.Fprintf(w, "no new rows of %s for %s\n", r.Topic, r.To)
	} else {
		_, err = fmt.Fprintf(w, "exported %s of %s to %s: %s, %s\n", human.Count(int(r.Rows), "row"), r.Topic, r.To,
			human.Count(r.Files, "file"), human.Bytes(r.Bytes))
	}
	if r.Removed > 0 {
		fmt.Fprintf(w, "replaced or deleted %s\n", human.Count(int(r.Removed), "earlier row"))
	}
	switch {
	case r.brief:
	case r.Table != nil:
		r.Table.writeQueries(w)
	case r.Rows > 0:
		_, err = fmt.Fprintf(w, "in DuckDB: select * from read_parquet('%s/**/*.parquet', union_by_name = true);\n",
			strings.NewReplacer("'", "''", "[", "[[]", "*", "[*]", "?", "[?]").Replace(duckDBPath(r.To))) // for SQL and globs
	}
	return err
}

// duckDBPath returns a location in the form in which DuckDB can search it for **/*.parquet. On Azure, that requires the
// Blob service: with abfss://, DuckDB accepts ** only at the end of a pattern.
func duckDBPath(location string) string {
	rest, azure := strings.CutPrefix(location, "abfss://")
	if !azure {
		return location
	}
	container, rest, _ := strings.Cut(rest, "@")
	host, _, _ := strings.Cut(rest, "/")
	return "az://" + strings.Replace(host, ".dfs.", ".blob.", 1) + "/" + container + rest[len(host):]
}

// problems returns the error for exit status 3 if the destination is incomplete, or if the run has left records out.
func (r *result) problems() error {
	found := []error{r.unread, r.skippedError(), r.held}
	if len(r.Waiting) > 0 {
		found = append(found, fmt.Errorf("%s were deleted before the export, and the table waits for them: "+
			"`firn undo records %s` brings them back, and after `firn undo drop %[2]s` it continues without them",
			r.Waiting[0], r.Topic))
	}
	if r.Reason != "" {
		found = append(found, errors.New(r.Reason))
	}
	if err := errors.Join(found...); err != nil {
		return cli.Partial(err)
	}
	return nil
}

// noteLosses says where the run's dead letters are, and at which offsets it has found records missing. Later runs know
// only their number.
func (s *session) noteLosses(r *result) {
	if r.Dead > 0 {
		location := r.To
		if r.Table != nil {
			location = strings.TrimPrefix(r.Table.Location, "file://")
		}
		s.note("%s did not fit the table: see %s/%s", human.Count(r.Dead, "record"), location, export.DeadLetterPrefix)
	}
	if len(r.Diverged) > 0 {
		s.note("the log has lost exported records in %s, first %s: the table keeps their rows, and gets all new records, "+
			"also at the same offsets", human.Count(len(r.Diverged), "partition"), r.Diverged[0])
	}
	if len(r.Unverified) > 0 {
		first := r.Unverified[0]
		s.note("the table may lack records in %s, first in %s: it has too few leader epochs to tell whether a restore or "+
			"an election has replaced them since their export. If so, export them to another destination with -p %d -o %d:%d",
			human.Count(len(r.Unverified), "partition"), first, first.Partition, first.From, first.To)
	}
	if len(r.Gaps) > 0 {
		s.note("%s could no longer be read, first %s: export more often, or increase the topic's retention",
			human.Count(export.CountOffsets(r.Gaps), "offset"), r.Gaps[0])
	}
}

// noteMisfits explains the destination's misfits if the run has added some, or if they are not accepted. For a split,
// it explains only its own.
func (s *session) noteMisfits(done *result) {
	// Negative counts only correct the table's totals, so they are not shown.
	done.Misfits = slices.DeleteFunc(done.Misfits, func(m columns.Misfit) bool { return m.Values <= 0 })
	if len(done.Misfits) == 0 && (s.misfitsNoted || done.Reason == "") {
		return
	}
	all := done.TableMisfits
	if done.split {
		all = done.Misfits
	}
	s.misfitsNoted = true
	for _, line := range done.layout.Explain(all, done.Table != nil) {
		s.note("%s", cli.Printable(line))
	}
}

// printedPlan is the output of `firn export plan`: the fields of a plan that an external job scheduler needs.
type printedPlan struct {
	Version int             `json:"version"`
	Number  int             `json:"number"`
	ID      string          `json:"id"`
	To      string          `json:"to"`
	Catalog string          `json:"catalog,omitempty"` // the value of --catalog
	Table   string          `json:"table,omitempty"`
	Topic   string          `json:"topic"`
	TopicID string          `json:"topic_id"`
	Columns []printedColumn `json:"columns"`
	Splits  []export.Split  `json:"splits"`
	Gaps    []export.Range  `json:"gaps"`
}

type printedColumn struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

func newPrintedPlan(plan *export.Plan, to destination) *printedPlan {
	printed := &printedPlan{
		Version: plan.Version, Number: plan.Number, ID: plan.ID, To: to.url.String(), Topic: plan.Topic,
		TopicID: plan.TopicID, Columns: []printedColumn{}, Splits: plan.Splits, Gaps: plan.Gaps,
		Catalog: to.catalog, Table: to.table,
	}
	for _, column := range plan.Columns {
		printed.Columns = append(printed.Columns, printedColumn{column.Name, string(column.Type)})
	}
	return printed
}

// WriteText prints a line for each split.
func (p *printedPlan) WriteText(w io.Writer) error {
	var rows [][]string
	for _, split := range p.Splits {
		var ranges []string
		for _, r := range split.Ranges {
			ranges = append(ranges, fmt.Sprintf("%d/%d:%d", r.Partition, r.From, r.To))
		}
		rows = append(rows, []string{strconv.Itoa(split.N), cli.Decimal(split.Bytes), strings.Join(ranges, ",")})
	}
	return cli.Table(w, []string{"SPLIT", "BYTES", "PARTITION/FROM:TO"}, rows)
}
