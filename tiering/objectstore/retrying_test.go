package objectstore_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// retryingOver makes a memory bucket that fails by rule under retries, and shows what reached it.
func retryingOver(rules ...objectstoretest.Rule) (bucket *objectstore.Retrying, memory *objectstore.Memory, calls *[]string) {
	memory, calls = objectstore.NewMemory(), &[]string{}
	faulty := objectstoretest.NewFaulty(memory, func(call objectstoretest.Call, fault objectstoretest.Fault) {
		*calls = append(*calls, fmt.Sprintf("%s: %s", call, fault))
	}, rules...)
	return objectstore.NewRetrying(faulty, quietRetrier()), memory, calls
}

func quietRetrier() *objectstore.Retrier {
	return objectstore.NewRetrier(slog.New(slog.DiscardHandler), rand.New(rand.NewPCG(1, 2)), objectstore.DefaultRetryPolicy())
}

func TestEachOperationSurvivesARefusalALostAnswerAndAStall(t *testing.T) {
	for _, fault := range []objectstoretest.Fault{objectstoretest.Refuse(), objectstoretest.LoseAnswer(), objectstoretest.Stall()} {
		for _, operation := range []objectstore.Operation{objectstore.OpPut, objectstore.OpPutIfAbsent, objectstore.OpGet, objectstore.OpStat, objectstore.OpList, objectstore.OpDelete} {
			if fault == objectstoretest.Stall() && (operation == objectstore.OpList || operation == objectstore.OpDelete) {
				continue // they consist of requests that have deadlines of their own
			}
			rule := objectstoretest.Rule{When: objectstoretest.Times(1, 2, objectstoretest.On(operation)), Then: fault}
			t.Run(rule.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					bucket, memory, calls := retryingOver(rule)
					useEachOperation(t, bucket)
					if want := "claim 4 bytes crc32c ff861f82\n"; memory.String() != want {
						t.Errorf("left:\n%s", memory)
					}
					if t.Failed() {
						t.Logf("%s", strings.Join(*calls, "\n"))
					}
				})
			})
		}
	}
}

func useEachOperation(t *testing.T, bucket objectstore.Bucket) {
	t.Helper()
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Error(err)
		}
	}
	must(putString(ctx, bucket, "a/key", "0123456789"))
	created, err := bucket.PutIfAbsent(ctx, "claim", []byte("mine"))
	must(err)
	if !created {
		t.Error("the own claim was taken for somebody else's")
	}
	created, err = bucket.PutIfAbsent(ctx, "claim", []byte("ours"))
	must(err)
	if created {
		t.Error("somebody else's claim was taken for the own")
	}
	part := make([]byte, 4)
	_, err = bucket.Get(ctx, "a/key", 3, part)
	must(err)
	if string(part) != "3456" {
		t.Errorf("read %q", part)
	}
	info, err := bucket.Stat(ctx, "a/key")
	must(err)
	if info.Size != 10 {
		t.Errorf("stat: %+v", info)
	}
	var listed []string
	must(bucket.List(ctx, "", "", func(info objectstore.ObjectInfo) error {
		listed = append(listed, info.Key)
		return nil
	}))
	if !slices.Equal(listed, []string{"a/key", "claim"}) {
		t.Errorf("listed %q", listed)
	}
	must(bucket.Delete(ctx, "a/key"))
}

func TestPutIfAbsentTellsItsOwnLostSuccessFromAnothersClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := objectstoretest.Rule{When: objectstoretest.Times(1, 1, objectstoretest.On(objectstore.OpPutIfAbsent)), Then: objectstoretest.Refuse()}
		bucket, memory, _ := retryingOver(first)
		if _, err := memory.PutIfAbsent(t.Context(), "claim", []byte("theirs, and longer")); err != nil {
			t.Fatal(err)
		}
		if created, err := bucket.PutIfAbsent(t.Context(), "claim", []byte("mine")); created || err != nil {
			t.Errorf("another's claim: %v, %v", created, err)
		}
	})
}

func TestACutReadAsksOnlyForTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, memory, calls := retryingOver(objectstoretest.Rule{When: objectstoretest.Times(1, 2, objectstoretest.On(objectstore.OpGet)), Then: objectstoretest.CutAfter(3)})
		if err := putString(t.Context(), memory, "key", "0123456789"); err != nil {
			t.Fatal(err)
		}
		dst := make([]byte, 9)
		if n, err := bucket.Get(t.Context(), "key", 1, dst); n != 9 || err != nil || string(dst) != "123456789" {
			t.Errorf("read %d bytes %q, %v", n, dst, err)
		}
		want := []string{"get key [1, 10): cut after 3 bytes", "get key [4, 10): cut after 3 bytes",
			"get key [7, 10): passed"}
		if !slices.Equal(*calls, want) {
			t.Errorf("calls:\n%s", strings.Join(*calls, "\n"))
		}
	})
}

func TestAListingThatBreaksGoesOnWithoutVisitingTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := objectstore.NewMemory()
		for _, key := range []string{"a", "b", "c", "d"} {
			if err := putString(t.Context(), memory, key, key); err != nil {
				t.Fatal(err)
			}
		}
		bucket := objectstore.NewRetrying(&breakingList{Bucket: memory, after: 2}, quietRetrier())
		var listed []string
		visit := func(info objectstore.ObjectInfo) error {
			listed = append(listed, info.Key)
			if info.Key == "d" {
				return fs.SkipAll
			}
			return nil
		}
		if err := bucket.List(t.Context(), "", "", visit); err != nil || !slices.Equal(listed, []string{"a", "b", "c", "d"}) {
			t.Errorf("visited %q, %v", listed, err)
		}
	})
}

// breakingList gives so many keys a call and then fails.
type breakingList struct {
	objectstore.Bucket
	after int
}

func (b *breakingList) List(ctx context.Context, prefix, startAfter string, visit func(objectstore.ObjectInfo) error) error {
	n := 0
	failure := &objectstore.Error{Operation: objectstore.OpList, Bucket: "memory", Kind: objectstore.ErrUnavailable}
	err := b.Bucket.List(ctx, prefix, startAfter, func(info objectstore.ObjectInfo) error {
		if n == b.after {
			return failure
		}
		n++
		return visit(info)
	})
	return err
}

func TestTriesEndWithTheAttemptsOrTheCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, _, calls := retryingOver(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
		_, err := bucket.Stat(t.Context(), "key")
		var failure *objectstore.Error
		if !errors.As(err, &failure) || failure.Attempts != 8 || len(*calls) != 8 || !errors.Is(err, objectstore.ErrUnavailable) {
			t.Errorf("%d calls, %v", len(*calls), err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		started := time.Now()
		_, err = bucket.Stat(ctx, "key")
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, objectstore.ErrUnavailable) || time.Since(started) > time.Second {
			t.Errorf("after %s: %v", time.Since(started), err)
		}
		if !strings.Contains(err.Error(), "injected") {
			t.Errorf("the last failure is not told: %v", err)
		}
	})
}

func TestWaitsGrowAndAreDrawn(t *testing.T) {
	retrier := quietRetrier()
	for attempt, bound := range map[int]time.Duration{1: 100 * time.Millisecond, 4: 800 * time.Millisecond,
		9: 20 * time.Second, 70: 20 * time.Second} {
		least, most := time.Duration(1<<62), time.Duration(0)
		for range 1000 {
			wait := retrier.Backoff(attempt)
			least, most = min(least, wait), max(most, wait)
		}
		if most > bound || most < bound*9/10 || least > bound/10 {
			t.Errorf("before attempt %d: %s to %s, bound %s", attempt+1, least, most, bound)
		}
	}
}

func TestTheLimiterHalvesOnSlowDownAndRecoversSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := objectstore.NewLimiter()
		finish := limiter.Observe
		for range 10 {
			finish(http.StatusServiceUnavailable) // all within a second: one event
		}
		if limiter.Limit() != 32 {
			t.Errorf("after one event: %d", limiter.Limit())
		}
		for range 10 {
			time.Sleep(time.Second)
			finish(http.StatusTooManyRequests)
		}
		if limiter.Limit() != 1 {
			t.Errorf("after eleven events: %d", limiter.Limit())
		}
		finish(http.StatusOK)
		if limiter.Limit() != 2 {
			t.Errorf("after one success: %d", limiter.Limit())
		}
		finish(http.StatusInternalServerError)
		for range 3000 {
			finish(http.StatusOK)
		}
		if limiter.Limit() != 64 {
			t.Errorf("after many successes: %d", limiter.Limit())
		}
	})
}

// occupy takes all regular slots.
func occupy(t *testing.T, limiter *objectstore.Limiter) (slots []*objectstore.Slot) {
	t.Helper()
	for range objectstore.MaxRequests {
		slot, err := limiter.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		slots = append(slots, slot)
	}
	return slots
}

func TestRequestsWaitTheirTurnAtTheLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := objectstore.NewLimiter()
		slots := occupy(t, limiter)
		order := make(chan int, 3)
		ctx, cancel := context.WithCancel(t.Context())
		for i := range 3 {
			waitCtx := t.Context()
			if i == 1 {
				waitCtx = ctx
			}
			go func() {
				if _, err := limiter.Acquire(waitCtx); err == nil {
					order <- i
				}
			}()
			synctest.Wait()
		}
		cancel()
		synctest.Wait()
		for _, slot := range slots[:2] {
			slot.Release()
			synctest.Wait()
		}
		if first, second := <-order, <-order; first != 0 || second != 2 || len(order) != 0 {
			t.Errorf("admitted %d, then %d", first, second)
		}
	})
}

func TestWaitingAtTheLimiterIsNoStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := objectstore.NewLimiter()
		time.AfterFunc(time.Hour, occupy(t, limiter)[0].Release)
		ctx, cancel := watchdog.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := limiter.Acquire(ctx); err != nil {
			t.Error(err)
		}
	})
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func putString(ctx context.Context, bucket objectstore.Bucket, key, text string) error {
	return bucket.Put(ctx, key, strings.NewReader(text), int64(len(text)), objectstore.PutOptions{})
}
