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

// The result of a new controller's first check can arrive too late for it.
func TestBrokerTellsANewControllerInEveryCheckHowLateTheBackupWas(t *testing.T) {
	b := &broker{Service: &Service{}, failedUntil: time.Now().Add(time.Hour)}
	check := func(term, round uint64, late time.Duration) time.Duration {
		return b.do(t.Context(), &step{Round: roundID{term, round}, Action: actionCheck, Late: late}).Late
	}
	check(1, 1, time.Hour)
	for round := range uint64(2) {
		if late := check(2, round, time.Second); late != time.Hour {
			t.Errorf("check %d of the second controller returns %v", round, late)
		}
	}
	if late := check(3, 1, 0); late != time.Second {
		t.Errorf("the third controller gets %v", late)
	}
}
