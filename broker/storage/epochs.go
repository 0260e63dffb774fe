package storage

import (
	"bufio"
	"bytes"
	"fmt"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
)

// leaderEpochs is a log's leader epoch cache, from the log start offset on and including remote segments. Epochs and
// offsets both ascend. It is copy-on-write, so returned slices never change.
type leaderEpochs struct {
	entries epochs.History
	// assigned is set if the last epoch has no records yet. That entry is normally left out of the epoch file; see
	// Log.epochsToWrite.
	assigned bool
}

// Special values of Log.epochsStale: the epoch file is up to date, or must be rewritten by the next flush.
const (
	epochsCurrent  int64 = math.MaxInt64
	epochsAllStale int64 = -1
)

// assign starts an epoch at an offset, and reports whether the entries have changed. It ignores an epoch that is not
// newer than the latest. It drops entries that start at or after the offset, since they have no records.
func (e *leaderEpochs) assign(epoch kafka.LeaderEpoch, startOffset int64) bool {
	if epoch <= e.entries.Latest() {
		return false
	}
	kept := sort.Search(len(e.entries), func(i int) bool { return e.entries[i].StartOffset >= startOffset })
	e.entries = append(slices.Clone(e.entries[:kept]), epochs.Start{Epoch: epoch, StartOffset: startOffset})
	return true
}

// dropAssigned removes the last epoch if no record has been written in it.
func (e *leaderEpochs) dropAssigned() {
	if e.assigned {
		e.entries, e.assigned = slices.Clone(e.entries[:len(e.entries)-1]), false
	}
}

// correct updates the entries read from the epoch file to agree with an epoch start found in the batches, and reports
// whether they have changed. Call it in ascending offset order.
func (e *leaderEpochs) correct(found epochs.Start) bool {
	if e.entries.At(found.StartOffset) == found.Epoch {
		return false
	}
	kept := sort.Search(len(e.entries), func(i int) bool {
		return e.entries[i].StartOffset >= found.StartOffset || e.entries[i].Epoch >= found.Epoch
	})
	if kept < len(e.entries) && e.entries[kept].Epoch == found.Epoch { // the batch need not be the first of its epoch
		found.StartOffset = min(found.StartOffset, e.entries[kept].StartOffset)
	}
	e.entries = append(slices.Clone(e.entries[:kept]), found)
	return true
}

// cutEnd removes the epochs that start at or after the end offset of a truncated log, and reports whether there were
// any.
func (e *leaderEpochs) cutEnd(endOffset int64) bool {
	kept := sort.Search(len(e.entries), func(i int) bool { return e.entries[i].StartOffset >= endOffset })
	if kept == len(e.entries) {
		return false
	}
	e.entries, e.assigned = slices.Clone(e.entries[:kept]), false
	return true
}

// cutStart removes the epochs that end at or before a new log start offset, and moves the start of the first remaining
// epoch up to that offset. It reports whether the entries have changed.
func (e *leaderEpochs) cutStart(startOffset int64) bool {
	n := sort.Search(len(e.entries), func(i int) bool { return e.entries[i].StartOffset > startOffset })
	if n == 0 || n == 1 && e.entries[0].StartOffset == startOffset {
		return false
	}
	kept := slices.Clone(e.entries[n-1:])
	kept[0].StartOffset = startOffset
	e.entries = kept
	return true
}

// written returns the entries that belong in the epoch file.
func (e *leaderEpochs) written() epochs.History {
	if e.assigned {
		return e.entries[:len(e.entries)-1]
	}
	return e.entries
}

// The epoch file is Kafka's checkpoint format: a version line "0", the number of entries, and a line for each with
// epoch and start offset.
const epochFileVersion = 0

func appendEpochFile(dst []byte, entries epochs.History) []byte {
	dst = fmt.Appendf(dst, "%d\n%d\n", epochFileVersion, len(entries))
	for _, entry := range entries {
		dst = fmt.Appendf(dst, "%d %d\n", entry.Epoch, entry.StartOffset)
	}
	return dst
}

func parseEpochFile(data []byte) (epochs.History, error) {
	lines := bufio.NewScanner(bytes.NewReader(data))
	version, err := epochFileNumber(lines, "version")
	if err != nil {
		return nil, err
	}
	if version != epochFileVersion {
		return nil, fmt.Errorf("unsupported leader epoch file version %d", version)
	}
	count, err := epochFileNumber(lines, "number of entries")
	if err != nil {
		return nil, err
	}
	var entries epochs.History
	for lines.Scan() {
		entry, err := parseEpochLine(lines.Text())
		if err != nil {
			return nil, err
		}
		if n := len(entries); n > 0 && (entry.Epoch <= entries[n-1].Epoch || entry.StartOffset < entries[n-1].StartOffset) {
			return nil, fmt.Errorf("leader epoch %d at offset %d is not greater than the previous entry",
				entry.Epoch, entry.StartOffset)
		}
		entries = append(entries, entry)
	}
	if err := lines.Err(); err != nil {
		return nil, err
	}
	if int64(len(entries)) != count {
		return nil, fmt.Errorf("leader epoch file declares %d entries but has %d", count, len(entries))
	}
	return entries, nil
}

func epochFileNumber(lines *bufio.Scanner, what string) (int64, error) {
	if !lines.Scan() {
		return 0, fmt.Errorf("leader epoch file has no %s", what)
	}
	n, err := strconv.ParseInt(lines.Text(), 10, 32)
	if err != nil {
		return 0, fmt.Errorf("invalid %s in leader epoch file: %w", what, err)
	}
	return n, nil
}

func parseEpochLine(line string) (epochs.Start, error) {
	epochText, offsetText, found := strings.Cut(line, " ")
	if !found {
		return epochs.Start{}, fmt.Errorf("invalid leader epoch entry %q", line)
	}
	epoch, err := strconv.ParseInt(epochText, 10, 32)
	if err != nil {
		return epochs.Start{}, fmt.Errorf("leader epoch entry: %w", err)
	}
	offset, err := strconv.ParseInt(offsetText, 10, 64)
	if err != nil {
		return epochs.Start{}, fmt.Errorf("leader epoch entry: %w", err)
	}
	if epoch < 0 || offset < 0 {
		return epochs.Start{}, fmt.Errorf("leader epoch entry %q is negative", line)
	}
	return epochs.Start{Epoch: kafka.LeaderEpoch(epoch), StartOffset: offset}, nil
}
