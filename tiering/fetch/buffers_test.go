//go:build integration

package fetch

import (
	"bytes"
	"testing"
	"testing/synctest"
)

// Chunks are evicted, and their memory is used again, while a client takes its time with an answer.
func TestAnAnswerKeepsItsBytesWhileOthersReadOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRemote(t)
		r.bigSegment(40)
		reader := r.reader(func(o *Options) { o.MemoryBytes, o.ReadAheadBytes = 16*mib, 4*mib })
		left := r.data[0]
		for offset := int64(0); len(left) > 0; {
			result, err := r.read(reader, offset, 1)
			must(t, err)
			want := left[:len(result.Data)]
			finish := func() {
				if !bytes.Equal(result.Data, want) {
					t.Errorf("the answer from %d has other bytes than were written", result.FirstOffset)
				}
				result.Release()
			}
			if offset == 0 || offset == 70 { // within a chunk, and across two
				defer finish()
			} else {
				finish()
			}
			offset, left = result.NextOffset, left[len(want):]
		}
	})
}
