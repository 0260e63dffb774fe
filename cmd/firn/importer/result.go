package importer

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/rowfile"
)

// listedFiles and listedPartitions limit the lists in the text of a dry run.
const (
	listedFiles      = 10
	listedPartitions = 12
)

// imported is the result of `firn import`.
type imported struct {
	Topic    string         `json:"topic"`
	Records  int64          `json:"records"`  // committed by this run, or counted by a dry run
	Bytes    int64          `json:"bytes"`    // size of the keys, values and headers counted in Records
	Earlier  int64          `json:"earlier"`  // records of these files that earlier runs have committed
	Rejected int64          `json:"rejected"` // number of rows rejected in all runs
	Seconds  float64        `json:"seconds"`
	Files    []importedFile `json:"files"` // in the order of the import, up to one that has failed
	// Skipped names the files and directories that are left out because they are hidden or special.
	Skipped []string `json:"skipped,omitempty"`

	Layout          layout   `json:"layout"`
	Order           string   `json:"order"`
	TransactionalID string   `json:"transactional_id"` // empty in a dry run
	DryRun          bool     `json:"dry_run"`
	Preview         *preview `json:"preview,omitempty"` // only in a dry run
}

type importedFile struct {
	File         string `json:"file"`
	Format       string `json:"format"`
	Group        string `json:"group"` // consumer group that stores the import position; empty for a stream
	Records      int64  `json:"records"`
	Earlier      int64  `json:"earlier"`
	Rejected     int64  `json:"rejected"`
	RejectedFile string `json:"rejected_file,omitempty"`
	Done         bool   `json:"done"`
	// Notes lists warnings and the reader's decisions on how to parse the file. Doubts counts the values or rows that may
	// have been misread. Both cover only this run.
	Notes  []string        `json:"notes"`
	Doubts []rowfile.Doubt `json:"doubts"`
}

// preview describes the records that a dry run has counted.
type preview struct {
	Partitions int32 `json:"partitions"` // of the topic
	// ByPartition counts the records for which the files name a partition.
	ByPartition map[int32]int64 `json:"by_partition"`
	// Oldest and Newest are null if no row has a timestamp of its own.
	Oldest *time.Time `json:"oldest"`
	Newest *time.Time `json:"newest"`

	keyless  bool // a record has no key
	keyed    bool // a record has one
	timeless bool // some records stay without a timestamp
}

// tally sums up records. Only a dry run fills its preview.
type tally struct {
	bytes    int64
	lastTime time.Time // see sender
	preview
}

func (p *preview) add(record *kgo.Record) {
	p.keyed, p.keyless = p.keyed || record.Key != nil, p.keyless || record.Key == nil
	if record.Partition != records.AnyPartition {
		p.ByPartition[record.Partition]++
	}
	if !records.HasTimestamp(record.Timestamp) {
		p.timeless = p.timeless || !record.Timestamp.IsZero()
		return
	}
	if p.Oldest == nil {
		p.Oldest, p.Newest = new(record.Timestamp.UTC()), new(record.Timestamp.UTC())
	} else if record.Timestamp.Before(*p.Oldest) {
		*p.Oldest = record.Timestamp.UTC()
	} else if record.Timestamp.After(*p.Newest) {
		*p.Newest = record.Timestamp.UTC()
	}
}

// result reports what is committed. Unless the run is complete, it ends with the first unfinished file.
func (j *job) result(complete bool) *imported {
	result := &imported{Topic: j.topic.name, Bytes: j.sent.bytes, Files: make([]importedFile, 0, len(j.inputs)),
		Layout: j.found, Order: j.order(), TransactionalID: j.runName, DryRun: j.dryRun, Skipped: j.skipped}
	if j.dryRun {
		result.TransactionalID, result.Preview, j.sent.Partitions = "", &j.sent.preview, j.topic.partitions
	}
	stopped := false
	for _, in := range j.inputs {
		end, owner := in.committed, in
		if in.twin != nil {
			owner = in.twin
		}
		if stopped && end == (progress{}) {
			continue
		}
		file := importedFile{File: in.name, Format: owner.format, Records: end.records - in.earlier(),
			Earlier: in.earlier(), Rejected: end.rejected, Done: owner.committed.done,
			Notes: append([]string{}, in.notes...), Doubts: append([]rowfile.Doubt{}, in.doubts...)}
		if owner.page != nil {
			file.Group = owner.page.group
		}
		if file.Rejected > 0 && !j.dryRun {
			file.RejectedFile = rejectedName(in, j.rejected)
		}
		result.Records += file.Records
		result.Earlier += file.Earlier
		result.Rejected += file.Rejected
		result.Files, stopped = append(result.Files, file), stopped || !complete && !file.Done
	}
	result.Seconds = time.Since(j.began).Seconds()
	return result
}

// rejectedError returns the error for a run that has finished, but has rejected rows.
func (i *imported) rejectedError() error {
	at := slices.IndexFunc(i.Files, func(file importedFile) bool { return file.Rejected > 0 })
	switch rows := human.Count(int(i.Rejected), "row"); {
	case at < 0:
		return nil
	case i.DryRun:
		return cli.Partial(fmt.Errorf("%s would be rejected, the first in %s", rows, i.Files[at].File))
	default:
		return cli.Partial(fmt.Errorf("%s rejected: see %s for the first, with the reason", rows, i.Files[at].RejectedFile))
	}
}

func (i *imported) WriteText(w io.Writer) error {
	what := fmt.Sprintf("%s (%s) to %s", human.Count(int(i.Records), "record"), human.Bytes(i.Bytes), i.Topic)
	text := fmt.Sprintf("imported %s in %.2f s", what, i.Seconds)
	if i.DryRun {
		text = "would import " + what
	}
	if i.Earlier > 0 {
		text += fmt.Sprintf(", %d in earlier runs", i.Earlier)
	}
	if i.Rejected > 0 {
		text += fmt.Sprintf(", %d rejected", i.Rejected)
	}
	if i.DryRun {
		text += "\n" + i.Preview.text() + "files:\n" + i.filesText()
	}
	_, err := fmt.Fprintln(w, text)
	return err
}

func (p *preview) text() string {
	times := "those of the import"
	if p.Oldest != nil {
		times = timeText(*p.Oldest) + " to " + timeText(*p.Newest)
	} else if p.timeless {
		times = "none"
	}
	var counts []string
	for n, partition := range slices.Sorted(maps.Keys(p.ByPartition)) {
		if n == listedPartitions {
			counts = append(counts, fmt.Sprintf("and more in %d others", len(p.ByPartition)-n))
			break
		}
		counts = append(counts, fmt.Sprintf("%d in partition %d", p.ByPartition[partition], partition))
	}
	spread := "chosen by key"
	if len(counts) > 0 {
		spread = "as in the files: " + strings.Join(counts, ", ")
	} else if p.keyless && !p.keyed {
		spread = "chosen freely, because the records have no keys"
	}
	return fmt.Sprintf("timestamps: %s\npartitions: %d, %s\n", times, p.Partitions, spread)
}

// filesText lists the first and the last files.
func (i *imported) filesText() string {
	var lines []string
	for n, file := range i.Files {
		if n >= listedFiles/2 && n < len(i.Files)-listedFiles/2 {
			if n == listedFiles/2 {
				lines = append(lines, fmt.Sprintf("  … %d more, which -f json lists", len(i.Files)-listedFiles))
			}
			continue
		}
		line := fmt.Sprintf("  %s: %s", file.File, human.Count(int(file.Records), "record"))
		if file.Earlier > 0 {
			line += fmt.Sprintf(", %d in earlier runs", file.Earlier)
		}
		if file.Rejected > 0 {
			line += fmt.Sprintf(", %d rejected", file.Rejected)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}
