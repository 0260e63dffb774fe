//go:build integration && long

package clients

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/process"
)

const managedTable = "web.lines"

// catchUp returns the committed records of the job's topics, after all readers have passed them.
func (d *disasters) catchUp() []logEntry {
	d.t.Helper()
	entries := d.committed(jobTopics...)
	listed := time.Now()
	for _, lost := range d.lost {
		reused := slices.DeleteFunc(slices.Clone(entries), func(e logEntry) bool {
			return e.partitionOf != lost.partitionOf || e.offset < lost.from || e.offset >= lost.end
		})
		if len(lacking(d.reused, reused)) > 0 {
			d.errorf("%d new records have offsets of lost ones, such as %v", len(reused), reused[0])
			d.reused = append(d.reused, reused...)
		}
	}
	d.lines = append(d.lines, lacking(d.lines, entriesOf(entries, input))...)
	d.resumeConsumer()
	if missed := lacking(d.consumed, entriesOf(entries, input, output)); len(missed) > 0 {
		d.errorf("the consumer that stores its offsets has missed %d records, such as %v", len(missed), missed[0])
	}
	d.export()
	d.awaitTable(listed)
	return entries
}

// resumeConsumer reads the input and the output from the stored offsets to their ends, with a new client.
func (d *disasters) resumeConsumer() {
	d.t.Helper()
	starts := map[string]map[int32]kgo.Offset{input: {}, output: {}}
	for _, p := range partitionsOf(input, output) {
		starts[p.topic][p.partition] = kgo.NewOffset().At(d.stored[p])
	}
	client := d.brokers(d.t).Client(kgo.ConsumePartitions(starts), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	ends := d.listOffsets(kadm.NewClient(client).ListCommittedOffsets)
	ctx, cancel := context.WithTimeout(d.t.Context(), patience)
	defer cancel()
	for slices.ContainsFunc(partitionsOf(input, output), func(p partitionOf) bool { return d.stored[p] < ends[p] }) {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			d.t.Fatalf("the consumer is at %v, and the logs end at %v: %v", d.stored, ends, err)
		}
		for _, r := range fetches.Records() {
			d.stored[partitionOf{r.Topic, r.Partition}] = r.Offset + 1
			if !r.Attrs.IsControl() {
				d.consumed = append(d.consumed, newLogEntry(r.Topic, r.Partition, r.Offset, r.Key, r.Value))
			}
		}
	}
}

// export continues the plain export. It may exit with 3 to report that the log has lost exported records, which the
// following runs accept.
func (d *disasters) export() {
	d.t.Helper()
	result := d.firn("export", input, "--to", d.folder, "--max-misfits", fmt.Sprint(d.misfits), "-f", "json").Run(d.t)
	type report struct {
		Diverged    []any `json:"diverged"`
		MisfitCount int64 `json:"misfit_count"`
	}
	switch {
	case result.Status == 3 && len(decodeJSON[report](d.t, result.Stdout).Diverged) > 0:
		d.divergences++
		d.misfits = decodeJSON[report](d.t, result.Stdout).MisfitCount
	case result.Status != 0:
		d.errorf("the export has ended with status %d: %s", result.Status, result.Stderr)
	}
}

// awaitTable waits until the managed table has all records that were committed at a time.
func (d *disasters) awaitTable(committed time.Time) {
	d.t.Helper()
	type description struct {
		Topics []struct {
			Table view.TopicTable `json:"table"`
		} `json:"topics"`
	}
	awaitSuccess(d.t, func() error {
		described := d.firn("topic", "describe", input, "-f", "json").Output(d.t)
		table := decodeJSON[description](d.t, described).Topics[0].Table
		through, _ := time.Parse(time.RFC3339, table.CompleteThrough)
		if table.State != "current" || table.Missed+table.DeadLetters > 0 || through.Before(committed) {
			return fmt.Errorf("the managed table is behind: %+v", table)
		}
		return nil
	})
}

func icebergPython(t *testing.T) string {
	t.Helper()
	home := process.Program(t, "FIRN_ICEBERG", filepath.Join("..", "..", ".cache", "iceberg"))
	return filepath.Join(home, "bin", "python")
}

// expectTables checks that the plain export and the managed table have each line once, also the lost ones.
func (d *disasters) expectTables() {
	d.t.Helper()
	if d.divergences != d.round {
		d.errorf("the plain export has reported %d losses, want one for each disaster", d.divergences)
	}
	type row struct {
		Partition int32  `json:"partition"`
		Offset    int64  `json:"offset"`
		Value     string `json:"value"`
	}
	printed := process.Command{Path: icebergPython(d.t), Env: d.s3.Environment(), Args: []string{
		"-B", "disasters_tables.py", d.folder, d.cluster.Nodes[0].HTTP, managedTable, d.s3.Endpoint,
	}}.Output(d.t)
	tables := decodeJSON[map[string][]row](d.t, printed)
	for _, name := range []string{"plain export", "managed table"} {
		var rows []logEntry
		distinct := map[row]bool{}
		for _, r := range tables[name] {
			rows, distinct[r] = append(rows, newLogEntry(input, r.Partition, r.Offset, nil, []byte(r.Value))), true
		}
		if missed := lacking(rows, d.lines); len(missed) > 0 {
			d.errorf("the %s lacks %d of %d records, such as %v", name, len(missed), len(d.lines), missed[0])
		}
		if len(distinct) < len(rows) {
			d.errorf("the %s has %d duplicates", name, len(rows)-len(distinct))
		}
	}
}

const (
	importTopic        = "imported"
	importSegmentBytes = 1 << 20
	importRowBytes     = 8 << 10
)

// importFile is a file of JSON Lines. The key of each row is its name and the number of the row.
type importFile struct {
	name, path string
	rows       int
	fate       importFate // empty after its disaster
	restarted  bool       // its position was deleted, as the import advised, which repeats the surviving rows
}

// importFate is what the next disaster does to the rows of a file.
type importFate string

const (
	allSurvive importFate = "survives"
	someLost   importFate = "is partly lost"
	allLost    importFate = "is lost"
)

func (d *disasters) importCommand(file importFile) process.Command {
	return d.firn("import", importTopic, file.path, "--key", "id", "--batch-size", "64k", "--transaction-size", "256k",
		"--allow-duplicates")
}

func (d *disasters) importNewFile(name string, rows int, fate importFate) {
	d.t.Helper()
	file := importFile{
		name: fmt.Sprint(name, d.round), path: filepath.Join(d.t.TempDir(), "rows.jsonl"), rows: rows, fate: fate,
	}
	var text []byte
	for row := range rows {
		text = fmt.Appendf(text, `{"id":"%s/%d","text":"%s"}`+"\n", file.name, row, strings.Repeat("x", importRowBytes))
	}
	if err := os.WriteFile(file.path, text, 0o600); err != nil {
		d.t.Fatal(err)
	}
	d.importCommand(file).Output(d.t)
	d.files = append(d.files, file)
}

func (d *disasters) importSurvivingFile() {
	d.t.Helper()
	d.importNewFile("early", 10, allSurvive)
	awaitSuccess(d.t, func() error {
		for _, p := range d.tiered() {
			if p.Topic == importTopic && p.End == p.LogEnd {
				return nil
			}
		}
		return fmt.Errorf("%s is not uploaded", importTopic)
	})
}

// importDoomedFiles imports a file of which one full segment is uploaded, and another that stays in the active segment.
func (d *disasters) importDoomedFiles() {
	d.t.Helper()
	d.importNewFile("large", importSegmentBytes*5/4/importRowBytes, someLost)
	d.importNewFile("late", 10, allLost)
	d.awaitUploads()
}

// importedRows returns how many distinct rows of each file the topic has, and how many records.
func (d *disasters) importedRows() (rows, records map[string]int) {
	d.t.Helper()
	rows, records = map[string]int{}, map[string]int{}
	keys := strings.Fields(d.firn("consume", importTopic, "--isolation", "read_committed", "-f", `%k\n`).Output(d.t))
	slices.Sort(keys)
	for i, key := range keys {
		name, _, _ := strings.Cut(key, "/")
		records[name]++
		if i == 0 || key != keys[i-1] {
			rows[name]++
		}
	}
	return rows, records
}

var adviceToRestart = regexp.MustCompile("`firn (group delete [^`]+)`")

// repeatImports runs every import again. One that cannot tell which rows are lost must fail, and say how to continue.
func (d *disasters) repeatImports() {
	d.t.Helper()
	left, _ := d.importedRows()
	for i := range d.files {
		file := &d.files[i]
		if n := left[file.name]; file.fate != "" && file.fate != fateOf(n, file.rows) {
			d.errorf("%d of %d rows of %s are restored, but the test needs a file that %s",
				n, file.rows, file.name, file.fate)
		}
		result := d.importCommand(*file).Run(d.t)
		advice := adviceToRestart.FindStringSubmatch(result.Stderr)
		switch {
		case result.Status == 0:
		case advice == nil || left[file.name] == file.rows:
			d.errorf("the import of %s, with %d of %d rows restored, has ended with status %d: %s",
				file.name, left[file.name], file.rows, result.Status, result.Stderr)
		default:
			d.firn(strings.Fields(advice[1])...).Output(d.t)
			d.importCommand(*file).Output(d.t)
			file.restarted = true
		}
		file.fate = ""
	}
	rows, records := d.importedRows()
	for _, file := range d.files {
		if rows[file.name] < file.rows || records[file.name] > file.rows && !file.restarted {
			d.errorf("after a repeated import, the topic has %d of the %d rows of %s, in %d records",
				rows[file.name], file.rows, file.name, records[file.name])
		}
	}
}

func fateOf(restored, rows int) importFate {
	switch restored {
	case 0:
		return allLost
	case rows:
		return allSurvive
	}
	return someLost
}
