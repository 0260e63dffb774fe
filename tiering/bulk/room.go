package bulk

import "github.com/firnlog/firn/internal/limit"

const (
	// typicalGrowth is the assumed ratio of decoded to raw size until one is measured. It is typical of compressed
	// JSON.
	typicalGrowth = 8
	// firstSplits is the initial read-ahead, in splits. It grows by one with each delivered split, so that a read that
	// stops early downloads little.
	firstSplits = 8
)

// room is the memory budget of one read, shared by the splits being downloaded and the splits being decoded. It
// predicts decoded sizes from earlier splits. Only the goroutine that started the read may use it.
type room struct {
	limit     int64
	decoders  int
	visited   int64    // number of splits delivered
	raw, made int64    // total raw and decoded bytes of the delivered splits
	free      []buffer // reusable buffers of delivered splits
}

func newRoom(limit int64, decoders int) *room {
	return &room{limit: max(limit, 1), decoders: decoders, raw: 1, made: typicalGrowth}
}

// reading returns the limits for the splits being downloaded. Each split's size is scaled up to leave memory for the
// decoders, and for the one split that waits between downloading and decoding.
func (r *room) reading(splits int) limit.Window[*piece] {
	return limit.Window[*piece]{Items: splits, Bytes: r.limit, Size: func(p *piece) int64 {
		left := r.limit - min(int64(r.decoders)*r.decodedBytes(p), r.limit/2) - min(p.bytes(), r.limit/4)
		return max(int64(float64(p.bytes())*float64(r.limit)/float64(left)), r.limit/(firstSplits+r.visited))
	}}
}

// decoding returns the limits for the splits that are being decoded or are awaiting delivery.
func (r *room) decoding() limit.Window[*piece] {
	return limit.Window[*piece]{Items: r.decoders, Bytes: r.limit / 2, Size: r.decodedBytes}
}

// decodedBytes estimates the memory that a piece uses once decoded: its raw data plus the decoded value.
func (r *room) decodedBytes(p *piece) int64 {
	return p.bytes() + int64(float64(p.split.Size)*float64(r.made)/float64(r.raw))
}

// admit creates the piece for a split, and reuses a free buffer if its size fits.
func (r *room) admit(split Split) *piece {
	p := &piece{split: split}
	if last := len(r.free) - 1; last >= 0 {
		if has, needs := int64(cap(r.free[last].data)), split.memoryBytes(); needs <= has && has <= 2*needs {
			p.memory = r.free[last]
		}
		r.free[last] = buffer{}
		r.free = r.free[:last]
	}
	return p
}

// leave records a delivered piece's decoded size, and keeps its buffer for reuse.
func (r *room) leave(p *piece) {
	r.visited, r.raw, r.made = r.visited+1, r.raw+p.split.Size, r.made+p.chunk.Decoded
	if len(r.free) < firstSplits {
		r.free = append(r.free, p.memory)
	}
}

// bytes returns the memory for the split's raw data, without its decoded value.
func (p *piece) bytes() int64 { return max(int64(cap(p.memory.data)), p.split.memoryBytes()) }
