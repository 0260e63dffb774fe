package backup

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestBrokerSkipsRoundsOnlyBrieflyIfItWasFrozenDuringAnUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Service{options: Options{
			Gate: &Gate{}, Bucket: frozenBucket{}, Throttle: noThrottle{}, NewID: func() kafka.UUID { return kafka.UUID{1} },
		}}
		b := &broker{Service: s, copier: newCopier(s)}
		fill := func(d *draft, _ func() bool) { d.parts = make([]draftPart, 1) }
		err := b.copier.upload(t.Context(), recordsPrefix, Object{}, fill, nil)
		if err == nil {
			t.Fatal("the upload did not time out")
		}
		b.fail(result{}, err)
		if b.check(&step{}).Failure == "" {
			t.Error("the broker did not skip the next round")
		}
		time.Sleep(uploadTimeout)
		if failure := b.check(&step{}).Failure; failure != "" {
			t.Errorf("the broker still skips rounds: %s", failure)
		}
	})
}

// frozenBucket notices a deadline an hour late, like a process that was stopped with SIGSTOP.
type frozenBucket struct{ objectstore.Bucket }

func (frozenBucket) Put(ctx context.Context, _ string, _ io.ReaderAt, _ int64, _ objectstore.PutOptions) error {
	time.Sleep(time.Hour)
	return ctx.Err()
}

type noThrottle struct{ Throttle }

func (noThrottle) Spend(context.Context, int64) error { return nil }
