package export

import (
	"bytes"
	"context"
	"encoding/json"
	"math"
	"regexp"
	"slices"
	"sort"
	"strconv"

	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// planBlockBytes is the size of a request for part of a plan.
	planBlockBytes = 16 << 10
	// wholePlanBytes is the size up to which a plan is read whole, because a search would save little.
	wholePlanBytes = 16 * planBlockBytes
	// splitStartBytes exceeds the length of a match of splitStart.
	splitStartBytes = 64
	// planNameBytes is the length of a prefix of a stored plan that includes its id.
	planNameBytes = 256
)

// splitStart matches the start of a Split in a stored plan. It cannot match in a JSON string, where quotes are escaped.
var splitStart = regexp.MustCompile(`\{"n":(\d+),"bytes":`)

// SplitRange is the splits [From, To) of a plan.
type SplitRange struct{ From, To int }

// SplitCount returns the number of the plan's splits, including any that were not read (see Ledger.Part).
func (p *Plan) SplitCount() int {
	if len(p.Splits) == 0 {
		return 0
	}
	return p.Splits[len(p.Splits)-1].N + 1
}

// readPlan reads a stored plan. With l.Part, it reads only those splits of a large plan, and the last one. If that
// fails, it reads the whole plan, which reports the cause.
func (l Ledger) readPlan(ctx context.Context, key string, plan *Plan) (found bool, err error) {
	if l.Part != nil {
		var part Plan
		if text := l.planPart(ctx, key); json.Unmarshal(text, &part) == nil {
			*plan = part
			return true, nil
		}
	}
	return l.read(ctx, key, plan)
}

// planPart returns the JSON of a stored plan without the splits that readPlan omits, or nil. Splits are stored in
// order, so a binary search finds them without an index.
func (l Ledger) planPart(ctx context.Context, key string) []byte {
	info, err := l.Bucket.Stat(ctx, key)
	if err != nil || info.Size <= wholePlanBytes || info.Size > maxDocumentBytes {
		return nil
	}
	stored := &storedPlan{ctx: ctx, bucket: l.Bucket, key: key, size: int(info.Size), blocks: map[int][]byte{}}
	first, _ := stored.nextSplit(0)
	last := stored.search(math.MaxInt) - 1
	if last < first {
		return nil
	}
	from, _ := stored.nextSplit(stored.search(l.Part.From))
	to, _ := stored.nextSplit(stored.search(l.Part.To))
	text := slices.Concat(stored.bytes(0, first), stored.bytes(from, min(to, last)), stored.bytes(last, stored.size))
	// Another plan may have replaced a table's plan between the requests.
	if name := stored.get(0, planNameBytes); stored.err != nil || !bytes.Equal(name, stored.bytes(0, planNameBytes)) {
		return nil
	}
	return text
}

// storedPlan reads ranges of a plan's JSON. After an error, it returns zeros.
type storedPlan struct {
	ctx    context.Context
	bucket objectstore.Bucket
	key    string
	size   int
	blocks map[int][]byte // by position
	err    error
}

func (s *storedPlan) get(from, to int) []byte {
	data := make([]byte, to-from)
	if s.err == nil {
		_, s.err = s.bucket.Get(s.ctx, s.key, int64(from), data)
	}
	return data
}

// bytes returns the range [from, to), clipped to the plan. It requests consecutive missing blocks together.
func (s *storedPlan) bytes(from, to int) (data []byte) {
	to = min(to, s.size)
	for at := from / planBlockBytes * planBlockBytes; at < to && from < to; at += planBlockBytes {
		end := at
		for end < to && s.blocks[end] == nil {
			end += planBlockBytes
		}
		if position := at; at < end {
			for block := range slices.Chunk(s.get(at, min(end, s.size)), planBlockBytes) {
				s.blocks[position], position = block, position+planBlockBytes
			}
		}
		data = append(data, s.blocks[at][max(from-at, 0):min(to-at, planBlockBytes)]...)
	}
	return data
}

// nextSplit returns the position and number of the first split that starts at or after a position. If there is none, it
// returns the plan's size and math.MaxInt.
func (s *storedPlan) nextSplit(position int) (start, n int) {
	for step := 1 << 10; position < s.size && s.err == nil; position, step = position+step, 2*step {
		text := s.bytes(position, position+step+splitStartBytes)
		if match := splitStart.FindSubmatchIndex(text); match != nil {
			n, _ = strconv.Atoi(string(text[match[2]:match[3]])) // an overflow yields math.MaxInt
			return position + match[0], n
		}
	}
	return s.size, math.MaxInt
}

// search returns the lowest position from which no split below n starts.
func (s *storedPlan) search(n int) int {
	return sort.Search(s.size, func(position int) bool {
		_, next := s.nextSplit(position)
		return next >= n
	})
}
