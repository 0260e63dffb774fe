package record

import "encoding/binary"

// wordBytes is the number of bytes that shortVarint loads at once.
const wordBytes = 4

// skim is the fast path of validation. It accepts leading records of data that are valid and have only short varints,
// until count records are validated, and returns the remaining data. It never rejects a record: it stops, and leaves
// that record to the cursor. For speed, it fills no Record and calls no function for a record without headers.
func (c *recordCheck) skim(data []byte, count int32, maxRecord uint64) []byte { //nolint:gocyclo // calls cost speed
	start, last := 0, len(data)-wordBytes // a word can be loaded at any position up to last
	for c.index < count && start <= last {
		length, at := shortVarint(data, start)
		end := at + length>>1
		if length&negative != 0 || end > last || length>>1 < minRecordSize ||
			maxRecord != 0 && uint64(length>>1) > maxRecord {
			break
		}
		delta, at := shortVarint(data, at+1) // +1 skips the attributes byte
		if at >= end {
			break
		}
		offsetDelta, at := shortVarint(data, at)
		if at >= end || offsetDelta>>1 != int(c.index) || offsetDelta&negative != 0 {
			break
		}
		key, at := shortVarint(data, at)
		if key&negative == 0 {
			at += key >> 1
		} else if c.requireKeys {
			break
		}
		if at >= end {
			break
		}
		value, at := shortVarint(data, at)
		if value&negative == 0 {
			at += value >> 1
		}
		if at >= end || (at+1 != end || data[at] != 0) && new(Record).decodeHeaders(data[at:end]) != sound {
			break
		}
		timestamp := c.baseTimestamp + unzigzag(uint64(delta))
		if !c.inBounds(timestamp) {
			break
		}
		if timestamp < c.minTimestamp && timestamp != NoTimestamp {
			c.minTimestamp = timestamp
		}
		if timestamp > c.maxTimestamp {
			c.maxTimestamp, c.maxTimestampIndex = timestamp, c.index
		}
		c.index++
		start = end
	}
	return data[start:]
}

// shortVarint is like longVarint, but for numbers of up to three bytes, and small enough to be inlined. For a longer
// number, next is the end of data.
func shortVarint(data []byte, at int) (number, next int) {
	word := int(binary.LittleEndian.Uint32(data[at:]))
	if word&0x80 == 0 {
		return word & 0x7f, at + 1
	}
	number = word&0x7f | word>>1&0x3f80
	if word&0x8000 == 0 {
		return number, at + 2
	}
	if word&0x800000 == 0 {
		return number | word>>2&0x1fc000, at + 3
	}
	return 0, len(data)
}
