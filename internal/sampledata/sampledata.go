package sampledata

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"math/rand/v2"
)

// leastEvents is the minimum number of lines for realistic data.
const leastEvents = 1000

// Events holds sample events, each a line of text, from which record values are generated.
type Events [][]byte

// Read reads events from gzip-compressed text.
func Read(packed io.Reader) (Events, error) {
	unpacked, err := gzip.NewReader(packed)
	if err != nil {
		return nil, fmt.Errorf("unpack events: %w", err)
	}
	text, err := io.ReadAll(unpacked)
	if err != nil {
		return nil, fmt.Errorf("unpack events: %w", err)
	}
	lines := Events(bytes.Split(bytes.TrimSpace(text), []byte("\n")))
	if len(lines) < leastEvents {
		return nil, fmt.Errorf("there are %d events, but at least %d are needed for realistic data", len(lines), leastEvents)
	}
	return lines, nil
}

// Values returns count values of exactly size bytes, each made of consecutive events from a random start. Digits are
// randomized, because repeated events would compress too well.
func (e Events) Values(random *rand.Rand, count, size int) [][]byte {
	values := make([][]byte, count)
	for i := range values {
		value := make([]byte, 0, size+1024)
		for next := random.IntN(len(e)); len(value) < size; next = (next + 1) % len(e) {
			value = append(value, e[next]...)
		}
		values[i] = value[:size]
		for at, char := range values[i] {
			if char >= '0' && char <= '9' {
				values[i][at] = '0' + byte(random.IntN(10))
			}
		}
	}
	return values
}
