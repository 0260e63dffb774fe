package memory

import (
	"context"
	"testing"
	"testing/synctest"
)

func TestOneUserCannotTakeTheWholeBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(100 * Free)
		ctx, cancel := context.WithCancel(t.Context())
		reserve := func(user string, bytes int64) chan func() {
			granted := make(chan func(), 1)
			go func() {
				if release, err := b.Reserve(ctx, user, bytes); err == nil {
					granted <- release
				}
			}()
			synctest.Wait()
			return granted
		}
		first := <-reserve("alice", 500*Free)
		second, oversized := reserve("alice", 2*Free), reserve("carol", 500*Free)
		if len(second)+len(oversized) > 0 {
			t.Fatal("a user exceeded their share, or two oversized reservations ran together")
		}
		(<-reserve("alice", Free))()
		(<-reserve("bob", 50*Free))()
		first()
		first()
		(<-second)()
		last := <-oversized
		reserve("bob", 500*Free)
		cancel()
		synctest.Wait()
		last()
		if b.Reserved() != 0 || b.oversized.Used() != 0 || len(b.users) != 0 {
			t.Errorf("%d bytes and %d users remain", b.Reserved(), len(b.users))
		}
	})
}
