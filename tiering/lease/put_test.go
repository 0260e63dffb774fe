package lease_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/tiering/lease"
	"github.com/firnlog/firn/tiering/objectstore"
)

// lateBucket stores an object after a delay, whether or not the context has ended, and then returns err.
type lateBucket struct {
	objectstore.Bucket
	delay time.Duration
	err   error
}

func (b lateBucket) Put(ctx context.Context, key string, body io.ReaderAt, size int64, o objectstore.PutOptions) error {
	time.Sleep(b.delay)
	return errors.Join(b.Bucket.Put(context.WithoutCancel(ctx), key, body, size, o), b.err)
}

func TestPutReportsAnObjectThatGarbageCollectionMayMiss(t *testing.T) {
	const deadline = time.Minute
	for name, c := range map[string]struct {
		delay     time.Duration
		err, want error
		stays     bool
	}{
		"in time":                {deadline / 2, nil, nil, true},
		"a late success":         {deadline + time.Second, nil, context.DeadlineExceeded, false},
		"a prompt failure":       {deadline + time.Second, io.EOF, io.EOF, true},
		"a failure after a hang": {time.Hour, io.EOF, context.DeadlineExceeded, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				bucket := lateBucket{objectstore.NewMemory(), c.delay, c.err}
				ctx, cancel := context.WithTimeout(t.Context(), deadline)
				defer cancel()
				late := false
				writer := lease.Writer{Bucket: bucket, DeleteLate: func(key string) { late = key == "key" }}
				if err := writer.Put(ctx, "key", strings.NewReader("x"), 1, objectstore.PutOptions{}); !errors.Is(err, c.want) {
					t.Errorf("got %v, want %v", err, c.want)
				}
				if late == c.stays {
					t.Errorf("the object is reported as late: %t", late)
				}
			})
		})
	}
}
