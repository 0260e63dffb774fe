package index

import (
	"cmp"
	"context"
	"slices"

	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/tiering/segment"
)

// spanBytes limits a request for several pages. A long list of values thus takes few requests and little memory.
const spanBytes = 256 << 10

// Skips returns the offsets of the segment that the index rules out. It ignores the lookup's range, and the terms that
// the index lacks. It reads a page for each value of the others, unless no block is left to rule out.
func (h *Header) Skips(ctx context.Context, bucket segment.Getter, lookup skip.Lookup) (skips skip.List, err error) {
	condition := lookup.Condition().Within(h.Terms)
	if condition == nil {
		return nil, nil
	}
	left := slices.Repeat([]bool{true}, len(h.blocks))
	if err := h.narrow(ctx, bucket, condition, left); err != nil {
		return nil, err
	}
	for i, b := range h.blocks {
		end := h.segment.EndOffset
		if i+1 < len(h.blocks) {
			end = h.blocks[i+1].start
		}
		if !left[i] {
			skips = skips.Add(b.start, end)
		}
	}
	return skips, nil
}

// narrow clears in left the blocks in which a condition is true of no record.
func (h *Header) narrow(ctx context.Context, bucket segment.Getter, c *skip.Condition, left []bool) error {
	if c.Term != "" {
		return h.narrowByTerm(ctx, bucket, c, left)
	}
	for _, part := range c.All {
		if err := h.narrow(ctx, bucket, part, left); err != nil {
			return err
		}
	}
	if len(c.Any) == 0 {
		return nil
	}
	open, kept := slices.Clone(left), make([]bool, len(left))
	clear(left)
	for _, part := range c.Any {
		copy(kept, open)
		if err := h.narrow(ctx, bucket, part, kept); err != nil {
			return err
		}
		for i := range left {
			left[i], open[i] = left[i] || kept[i], open[i] && !kept[i]
		}
	}
	return nil
}

func (h *Header) narrowByTerm(ctx context.Context, bucket segment.Getter, c *skip.Condition, left []bool) error {
	position, isField := slices.Index(h.Terms, c.Term), skip.IsField(c.Term)
	unknown, distrusted := byte(unindexed), uint64(0)
	if isField {
		unknown |= undecodable
	} else if c.Term == skip.KeyTerm && c.Unsure != 0 {
		unknown |= schemaKeys
	}
	for i, writer := range h.Writers {
		if slices.Contains(c.Distrusted, writer) {
			distrusted |= 1 << i
		}
	}
	doubted, needsPages := make([]bool, len(left)), false // a doubted block stays only if it has one of the values
	for i, b := range h.blocks {
		doubted[i] = left[i] && b.flags&unknown == 0 && b.writers&distrusted == 0 && b.traits[position]&c.Unsure == 0
		left[i] = left[i] && !doubted[i]
		needsPages = needsPages || doubted[i] && (!isField || b.traits[position] != 0)
	}
	if !needsPages {
		return nil
	}
	hasher, hashes := newHasher(h.salt), make([]uint32, len(c.Values))
	for i, value := range c.Values {
		hashes[i] = hasher.sum(position, value)
	}
	slices.Sort(hashes)
	return h.find(ctx, bucket, hashes, func(block int) { left[block] = left[block] || doubted[block] })
}

// find calls found with the blocks that have a value with one of the sorted hashes.
func (h *Header) find(ctx context.Context, bucket segment.Getter, hashes []uint32, found func(block int)) error {
	var span []byte // the object's bytes from start on
	var start int64
	for len(hashes) > 0 {
		number := h.pageOf(hashes[0])
		from, to := h.pages[number], h.pages[number+1]
		if to > start+int64(len(span)) {
			end := to
			for _, hash := range hashes {
				next := h.pages[h.pageOf(hash)+1]
				if next-from > spanBytes {
					break
				}
				end = next
			}
			start, span = from, slices.Grow(span[:0], int(end-from))[:end-from]
			if err := read(ctx, bucket, h.segment, start, span); err != nil {
				return err
			}
		}
		var wanted []uint64
		for ; len(hashes) > 0 && h.pageOf(hashes[0]) == number; hashes = hashes[1:] {
			wanted = append(wanted, h.hashInPage(hashes[0]))
		}
		err := h.decodePage(number, span[from-start:to-start], func(hash uint64, block int) {
			for len(wanted) > 0 && wanted[0] < hash {
				wanted = wanted[1:]
			}
			if len(wanted) > 0 && wanted[0] == hash {
				found(block)
			}
		})
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// Present returns the fields that some record of the segment has.
func (h *Header) Present() (fields []string) {
	for i, name := range h.Terms {
		if slices.ContainsFunc(h.blocks, func(b block) bool { return b.traits[i] != 0 }) {
			fields = append(fields, name)
		}
	}
	return fields
}

// UndecodableShare returns the share of the blocks that the index cannot rule out for one of the given terms, because
// they have records that could not be decoded.
func (h *Header) UndecodableShare(terms []string) float64 {
	unknown, count := byte(unindexed), 0
	if slices.ContainsFunc(terms, skip.IsField) {
		unknown |= undecodable
	}
	for _, b := range h.blocks {
		if b.flags&unknown != 0 {
			count++
		}
	}
	return float64(count) / float64(len(h.blocks))
}
