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

// leaderEpochs is the lineage of a log from its log start offset on, remote part included; ascending in both fields.
// It is changed copy-on-write, so a slice that was handed out stays what it was.
type leaderEpochs struct {
	entries epochs.History
	// assigned is an epoch whose first record is still to come: it is part of the lineage but not of the file.
	assigned bool
}

// How far the epoch file lags behind, besides an offset.
const (
	epochsCurrent  int64 = math.MaxInt64
	epochsAllStale int64 = -1
)

// assign begins an epoch at an offset and reports whether the lineage has changed. Entries that begin there or later
// are replaced: nothing was written under them.
func (e *leaderEpochs) assign(epoch kafka.LeaderEpoch, startOffset int64) bool {
	if epoch <= e.entries.Latest() {
		return false
	}
	kept := sort.Search(len(e.entries), func(i int) bool { return e.entries[i].StartOffset >= startOffset })
	e.entries = append(slices.Clone(e.entries[:kept]), epochs.Start{Epoch: epoch, StartOffset: startOffset})
	return true
}

// dropAssigned forgets an epoch under which nothing was written.
func (e *leaderEpochs) dropAssigned() {
	if e.assigned {
		e.entries, e.assigned = slices.Clone(e.entries[:len(e.entries)-1]), false
	}
}

// correct sets right what the epoch file says by an epoch that was found in the batches. It comes in ascending order.
func (e *leaderEpochs) correct(found epochs.Start) bool {
	if e.entries.At(found.StartOffset) == found.Epoch {
		return false
	}
	kept := sort.Search(len(e.entries), func(i int) bool {
		return e.entries[i].StartOffset >= found.StartOffset || e.entries[i].Epoch >= found.Epoch
	})
	e.entries = append(slices.Clone(e.entries[:kept]), found)
	return true
}

// cutEnd removes what begins at or after the end offset of a log that was cut.
func (e *leaderEpochs) cutEnd(endOffset int64) bool {
	kept := sort.Search(len(e.entries), func(i int) bool { return e.entries[i].StartOffset >= endOffset })
	if kept == len(e.entries) {
		return false
	}
	e.entries, e.assigned = slices.Clone(e.entries[:kept]), false
	return true
}

// cutStart removes what ended at or before a new log start offset; the epoch of that offset begins there now.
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

// written are the entries that belong into the file.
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
