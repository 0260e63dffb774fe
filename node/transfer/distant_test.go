package transfer

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

const roundTrip = 30 * time.Millisecond

// streaming reads a body in small pieces, as an HTTP client does.
type streaming struct{ objectstore.Bucket }

func (s streaming) Put(ctx context.Context, key string, body io.ReaderAt, size int64, options objectstore.PutOptions) error {
	var data bytes.Buffer
	if _, err := io.CopyBuffer(struct{ io.Writer }{&data}, io.NewSectionReader(body, 0, size), make([]byte, 30_000)); err != nil {
		return err
	}
	return s.Bucket.Put(ctx, key, bytes.NewReader(data.Bytes()), size, options)
}

func TestACopyDoesNotWaitForEachObjectOrPiece(t *testing.T) {
	for _, test := range []struct{ objects, size, roundTrips int }{{640, 100, 23}, {1, 12<<20 + 5, 17}} {
		synctest.Test(t, func(t *testing.T) {
			from, to, data := objectstore.NewMemory(), objectstore.NewMemory(), make([]byte, test.size)
			_, _ = rand.NewChaCha8([32]byte{}).Read(data)
			for i := range test.objects {
				err := from.Put(t.Context(), fmt.Sprint("c/", i), bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{})
				if err != nil {
					t.Fatal(err)
				}
			}
			delay := objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Delay(roundTrip)}
			c := copier{from: objectstoretest.NewFaulty(from, nil, delay), to: streaming{objectstoretest.NewFaulty(to, nil, delay)}, progress: silent}
			began := time.Now()
			err := c.copyPrefix(t.Context(), "c/")
			if roundTrips := int(time.Since(began) / roundTrip); err != nil || roundTrips > test.roundTrips+1 {
				t.Errorf("%+v: %d round trips: %v", test, roundTrips, err)
			}
			got := make([]byte, test.size)
			if _, err := to.Get(t.Context(), "c/0", 0, got); err != nil || !bytes.Equal(got, data) || c.report.Copied != int64(test.objects) {
				t.Errorf("%+v: %+v, %v", test, c.report, err)
			}
		})
	}
}
