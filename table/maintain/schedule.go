package maintain

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// plannedKey is the key of the object that holds a large table's plannedNote, so that a new process need not scan all
	// files again.
	plannedKey = "_firn/planned.json"
	// planInterval is the time between full scans of a large table for files to merge, unless there is a backlog of
	// merges.
	planInterval = time.Hour
	// largeFiles is the live file count above which a table is scanned incrementally. Up to this many files fit into one
	// manifest, and scanning them all costs less than reading and writing a plannedNote.
	largeFiles = 2000
)

// plannedNote records the last full scan for files to merge. Losing it only causes another scan.
type plannedNote struct {
	TableUUID string `json:"table_uuid"`
	TimeMs    int64  `json:"time_ms"`
	// Manifests up to this sequence number are skipped until the next full scan.
	SequenceNumber int64 `json:"sequence_number"`
	NothingDue     bool  `json:"nothing_due"` // true if a full scan at SequenceNumber found nothing to rewrite
}

func isLarge(list []iceberg.Manifest) bool { return iceberg.LiveFiles(list) > largeFiles }

// readPlanned returns the table's plannedNote. If a full scan is due, it returns a new one with sequence number 0.
func readPlanned(ctx context.Context, t *iceberg.Table, list []iceberg.Manifest) (plannedNote, error) {
	due := plannedNote{TableUUID: t.UUID, TimeMs: time.Now().UnixMilli()}
	if !isLarge(list) {
		return due, nil
	}
	data, err := t.Storage.Read(ctx, plannedKey)
	if err != nil && !errors.Is(err, objectstore.ErrNotFound) {
		return due, err
	}
	var n plannedNote
	valid := json.Unmarshal(data, &n) == nil && n.TableUUID == t.UUID && n.SequenceNumber > 0
	// Manifests tell whether the files have changed, because an idle table gets snapshots without any.
	unchanged := n.SequenceNumber <= t.Current().SequenceNumber &&
		!slices.ContainsFunc(list, func(m iceberg.Manifest) bool { return m.SequenceNumber > n.SequenceNumber })
	if valid && (time.Since(time.UnixMilli(n.TimeMs)).Abs() < planInterval || n.NothingDue && unchanged) {
		return n, nil
	}
	return due, nil
}

// advance stores the note with SequenceNumber set to that of the table's current snapshot.
func (n plannedNote) advance(ctx context.Context, t *iceberg.Table, nothingDue bool) error {
	if t.Current() == nil { // another writer has emptied the table
		return nil
	}
	n.SequenceNumber, n.NothingDue = t.Current().SequenceNumber, nothingDue && n.SequenceNumber == 0
	data, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return t.Storage.Write(ctx, plannedKey, data)
}
