package consume

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/where"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/bulk"
)

// bookmarkInterval is how often the --resume file is saved. If the process is killed, the records printed since the
// last save are printed again on resuming.
const bookmarkInterval = 2 * time.Second

// bookmark holds the read positions, and saves them in the --resume file.
type bookmark struct {
	file  string // empty without --resume
	found bool   // true if the file existed when the command started
	bookmarkJSON
	saved time.Time

	evaluator *where.Evaluator // of --where, or nil
}

// bookmarkJSON is the format of the --resume file.
type bookmarkJSON struct {
	Cluster string          `json:"cluster"` // the cluster id, in hexadecimal
	Topic   string          `json:"topic"`
	TopicID string          `json:"topic_id"`
	Next    map[int32]int64 `json:"next"` // the offset at which to resume in each partition
	Window  records.Window  `json:"window,omitzero"`
}

// openBookmark loads the --resume file. It returns an empty bookmark if file is "" or does not exist.
func openBookmark(file string) (*bookmark, error) {
	b := &bookmark{file: file}
	if file == "" {
		return b, nil
	}
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return b, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &b.bookmarkJSON)
	}
	if err == nil && b.TopicID == "" {
		err = errors.New("it names no topic")
	}
	if err != nil {
		return nil, fmt.Errorf("--resume %s was not written by this command, use another file: %w", file,
			err)
	}
	b.found = true
	return b, nil
}

// setWindow records the time window of --since and --until. It fails if the --resume file was written with a different
// window, because the saved positions may have skipped records that the new window selects.
func (b *bookmark) setWindow(window records.Window) error {
	if b.found && b.Window != window {
		return fmt.Errorf("--resume %s was written with %s: use the same flags, or another file", b.file,
			cmp.Or(b.Window.String(), "neither --since nor --until"))
	}
	b.Window = window
	return nil
}

// resume moves the start of each span to the partition's saved offset, if there is one. It returns the offsets
// that have been deleted since.
func (b *bookmark) resume(snapshot *bulk.Snapshot, spans map[int32]records.Span) (deleted []error) {
	if !b.found || b.TopicID != snapshot.TopicID.String() {
		return nil
	}
	for i := range snapshot.Partitions {
		p := &snapshot.Partitions[i]
		span, wanted := spans[p.Partition]
		next, known := b.Next[p.Partition]
		if !wanted || !known {
			continue
		}
		span.Start, span.Note = max(next, p.Start), ""
		if next < p.Start {
			deleted = append(deleted, errors.New(gone(snapshot.Topic, p.Partition, next, p.Start)))
		}
		spans[p.Partition] = span
	}
	return deleted
}

// begin saves the start offsets of spans. Other partitions keep their saved offsets.
func (b *bookmark) begin(snapshot *bulk.Snapshot, spans map[int32]records.Span) error {
	if b.file == "" {
		return nil
	}
	id := snapshot.TopicID.String()
	if b.found && b.TopicID != id {
		return fmt.Errorf("--resume %s belongs to topic %s with id %s, not to topic %s with id %s: use another file",
			b.file, b.Topic, b.TopicID, snapshot.Topic, id)
	}
	b.Cluster, b.Topic, b.TopicID = snapshot.ClusterID.Hex(), snapshot.Topic, id
	if b.Next == nil {
		b.Next = make(map[int32]int64)
	}
	for partition, wanted := range spans {
		b.Next[partition] = wanted.Start
	}
	return b.write()
}

// note records next as the offset at which to resume a partition. It does nothing without --resume.
func (b *bookmark) note(partition int32, next int64) {
	if b.file != "" {
		b.Next[partition] = next
	}
}

func (b *bookmark) saveIfDue(output io.Writer, now time.Time) error {
	if now.Sub(b.saved) < bookmarkInterval {
		return nil
	}
	b.saved = now
	return b.save(output)
}

// save writes the --resume file. If output is a regular file, save syncs it first, so that the saved positions are not
// ahead of the output after a power loss.
func (b *bookmark) save(output io.Writer) error {
	if b.file == "" || b.evaluator.MayBeMisspelled() {
		return nil
	}
	if file, ok := output.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			if err := file.Sync(); err != nil {
				return fmt.Errorf("write: %w", err)
			}
		}
	}
	return b.write()
}

func (b *bookmark) write() error {
	data, err := json.MarshalIndent(b.bookmarkJSON, "", "  ")
	if err == nil {
		err = vfs.WriteFileAtomic(vfs.OS(), b.file, append(data, '\n'))
	}
	if err != nil {
		return fmt.Errorf("--resume %s: %w", b.file, err)
	}
	return nil
}
