package storage

import (
	"bytes"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

var (
	goldenLap     = kafka.UUID([]byte("the id of a lap."))
	goldenEntries = []journalEntry{
		{generation: kafka.UUID{1}, baseOffset: 0, position: 109, data: []byte("batches")},
		{generation: kafka.UUID{2}, baseOffset: 1 << 40, position: 1 << 30, data: []byte("of another log")},
		{generation: kafka.UUID{1}, baseOffset: 0, position: 116, data: []byte("more")},
	}
)

func frameOf(entries ...journalEntry) []byte {
	frame := beginFrame(nil, goldenLap)
	for _, entry := range entries {
		var data []byte
		frame, data = appendEntry(frame, entry.generation, entry.baseOffset, entry.position, len(entry.data))
		copy(data, entry.data)
	}
	endFrame(frame)
	return frame
}

func goldenJournalHeader() []byte { return journalHeader{sequence: 7, lap: goldenLap}.encode() }

func entriesOf(t *testing.T, file []byte) (entries []journalEntry, found journalFindings, err error) {
	t.Helper()
	mem := vfs.NewMem()
	if err := vfs.WriteFileAtomic(mem, journalPaths(".")[0], file); err != nil {
		t.Fatal(err)
	}
	found, err = readJournal(mem, ".", func(entry journalEntry) error {
		entry.data = bytes.Clone(entry.data)
		entries = append(entries, entry)
		return nil
	})
	return entries, found, err
}

func TestJournalKeepsItsFormat(t *testing.T) {
	written := slices.Concat(goldenJournalHeader(), frameOf(goldenEntries[:2]...), frameOf(goldenEntries[2]))
	checkGolden(t, "journal", written, false)
	entries, found, err := entriesOf(t, goldenBytes(t, "journal"))
	if diff := cmp.Diff(goldenEntries, entries, cmp.AllowUnexported(journalEntry{})); diff != "" || err != nil ||
		found.damage != nil || found.torn {
		t.Errorf("%+v, %v: %s", found, err, diff)
	}
}

// FuzzJournal reads bytes as a file, as the entries of a valid frame, and as damage before a valid frame.
func FuzzJournal(f *testing.F) {
	f.Add(slices.Concat(goldenJournalHeader(), frameOf(goldenEntries...)))
	f.Add(frameOf(goldenEntries...))
	f.Add(frameOf(goldenEntries...)[frameHeaderSize:])
	f.Add(goldenLap[:])
	f.Fuzz(func(t *testing.T, data []byte) {
		framed := append(beginFrame(nil, goldenLap), data...)
		endFrame(framed)
		for _, file := range [][]byte{data, slices.Concat(goldenJournalHeader(), framed)} {
			entries, _, _ := entriesOf(t, file)
			for _, entry := range entries {
				if entry.position < 0 || !bytes.Contains(file, frameOf(entry)[frameHeaderSize:]) {
					t.Fatalf("the file lacks the entry %+v", entry)
				}
			}
		}
		entries, found, err := entriesOf(t, slices.Concat(goldenJournalHeader(), data, frameOf(goldenEntries[2])))
		if err != nil || len(entries) == 0 || !bytes.Equal(entries[len(entries)-1].data, goldenEntries[2].data) {
			t.Fatalf("the last frame is not found: %v", err)
		}
		if len(data) > 0 && !bytes.HasPrefix(data, goldenLap[:]) && found.damage == nil {
			t.Fatal("the damage is not reported")
		}
	})
}
