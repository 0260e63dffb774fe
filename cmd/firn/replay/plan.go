package replay

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/query/where"
)

// A plan that follows another or copies schemas has laterPlanVersion, so that release 0.7 does not resume it.
const planVersion, laterPlanVersion = 1, 2

// plan holds the source offsets that a replay copies from one topic, and its progress. Each transaction commits the
// plan together with the records (see docs/internals/format.md).
type plan struct {
	Version int            `json:"version"`
	Window  records.Window `json:"window"`
	// Repartition is the number of partitions over which --repartition spreads the records: the target's partition count
	// when the replay began. It is 0 if records keep their partitions.
	Repartition int32 `json:"repartition,omitempty"`
	NoBroker    bool  `json:"no_broker,omitempty"` // made with --no-broker, so it covers only uploaded records
	InOrder     bool  `json:"in_order,omitempty"`  // every run that has sent records has merged them by time
	// CopySchemas names the parts of the records that have the target's schema ids.
	CopySchemas copyFlag `json:"copy_schemas,omitempty"`
	// Number of planned offsets skipped because the source had deleted or lost them.
	Missing int64 `json:"missing,omitempty"`
	// Unread counts the selected offsets that were only in the backup, which --no-broker cannot read.
	Unread int64  `json:"unread,omitempty"`
	Spans  []span `json:"spans"`

	// The other fields are set only if the selection depends on the time of the run.
	Began  time.Time `json:"began,omitzero"`   // of the run that made the plan
	Round  int       `json:"round,omitempty"`  // the number of earlier plans
	Copied *copied   `json:"copied,omitempty"` // what they cover within Spans
	Gap    string    `json:"gap,omitempty"`    // says what neither they nor this plan cover
}

// span is the offset range [first, end) to copy from one source partition. Offsets below next have been processed.
type span struct {
	partition        int32
	first, next, end int64
	epoch            kafka.LeaderEpoch // leader epoch of the span's last record, for detecting lost records; -1 if unknown
}

// MarshalJSON implements json.Marshaler.
func (s *span) MarshalJSON() ([]byte, error) {
	return json.Marshal([]int64{int64(s.partition), s.first, s.next, s.end, int64(s.epoch)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *span) UnmarshalJSON(text []byte) error {
	return json.Unmarshal(text, &[]any{&s.partition, &s.first, &s.next, &s.end, &s.epoch})
}

func (p *plan) encode() string {
	text, _ := json.Marshal(p) // cannot fail for these types
	return string(text)
}

func parsePlan(text string) (p plan, err error) {
	if json.Unmarshal([]byte(text), &p) != nil || p.Version != planVersion && p.Version != laterPlanVersion {
		return p, errors.New("its position was committed by another program or a newer firn: --id NAME starts a new replay")
	}
	return p, nil
}

// pending returns the next offset of each partition that is not done.
func (p *plan) pending() map[int32]int64 {
	next := map[int32]int64{}
	for _, s := range p.Spans {
		if s.next < s.end {
			next[s.partition] = s.next
		}
	}
	return next
}

// rewind resets the progress of every span to its first offset.
func (p *plan) rewind() {
	for i := range p.Spans {
		p.Spans[i].next = p.Spans[i].first
	}
}

// nameOf derives a replay's stable name from its topics, --id and the flags that select records. All other flags may
// change between runs without changing the name.
// sources are all its topics, of which the name is for source.
func nameOf(flags *pflag.FlagSet, sources []string, source string, sourceID, targetID [16]byte) string {
	text := func(name string) string { return flags.Lookup(name).Value.String() }
	partitions, _ := flags.GetInt32Slice("partitions") // cannot fail: the command defines the flag
	headers, _ := flags.GetStringArray("filter-header")
	since, until := fixedTimes(text("since"), text("until"))
	digest, decodings := sha256.New(), map[string]string{"all": "true", "auto": "false", "none": "false"}
	fmt.Fprintf(digest, "%x\n%x\n%d\n%t\n", sourceID, targetID, slices.Compact(slices.Sorted(slices.Values(partitions))),
		flags.Changed("key"))
	for _, line := range append([]string{
		source, targetOf(text("to"), source), text("id"), since, until, fixedOffsets(text("offset")), text("key"),
		text("filter-key"), text("filter-value"), cmp.Or(decodings[text("decode")], text("decode")),
	}, slices.Sorted(slices.Values(headers))...) {
		fmt.Fprintf(digest, "%x\n", line)
	}
	// The other flags count only if they are given, so that the stored name of a replay without them does not change.
	exact, _ := flags.GetStringArray("header")
	for _, header := range slices.Sorted(slices.Values(exact)) {
		fmt.Fprintf(digest, "header %x\n", header)
	}
	if encoding := records.KeyEncoding(text("key-encoding")); !encoding.IsText() {
		fmt.Fprintf(digest, "key-encoding %s\n", encoding)
	}
	if text("where") != "" {
		fmt.Fprintf(digest, "where %x\n", where.Canonical(text("where")))
	}
	if len(sources) > 1 { // only runs with the same topics fence each other
		fmt.Fprintf(digest, "topics %x %x\n", strings.Join(sources, ","), text("to"))
	}
	return fmt.Sprintf("replay-%x", digest.Sum(nil)[:16])
}

// fixedOffsets normalizes the value of --offset, so that different spellings yield the same replay name. If the value
// is invalid or depends on the current time, it is returned unchanged.
func fixedOffsets(text string) string {
	one, fixed := fixedRange(text)
	switch {
	case !fixed:
		return text
	case one.From.Kind == records.AtStart && one.To.Kind == records.AtEnd:
		return "start"
	}
	return fmt.Sprint(one.From, one.To)
}

func fixedRange(text string) (_ records.OffsetRange, fixed bool) {
	one, err := records.ParseOffsetRange(text, time.Unix(1e9, 0))
	other, otherErr := records.ParseOffsetRange(text, time.Unix(2e9, 0))
	return one, err == nil && otherErr == nil && one == other
}

func fixedWindow(since, until string) (_ records.Window, fixed bool) {
	one, err := records.ParseWindow(since, until, "", time.Unix(1e9, 0))
	other, otherErr := records.ParseWindow(since, until, "", time.Unix(2e9, 0))
	return one, err == nil && otherErr == nil && one == other
}

// fixedTimes normalizes --since and --until to Unix milliseconds, so that different spellings give the same replay
// name. If either depends on the current time, it returns both unchanged.
func fixedTimes(since, until string) (string, string) {
	one, fixed := fixedWindow(since, until)
	if !fixed {
		return since, until
	}
	return fmt.Sprint(one.Since.UnixMilli()), fmt.Sprint(one.Until.UnixMilli())
}
