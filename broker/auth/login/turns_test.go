package login

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestWrongPasswordsDoNotDelayOtherLogins(t *testing.T) {
	for bobsAddress, guessed := range map[string]func(int) string{
		"192.0.2.2:1": func(i int) string { return fmt.Sprint("user", i) },
		"192.0.2.1:1": func(int) string { return "carol" }, // behind the same proxy
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDoor(t, nil, byPassword())
			d.has(credentialsOf(t, "bob", "right")...)
			ctx, cancel := context.WithCancel(t.Context())
			var all sync.WaitGroup
			release, err := d.checked.hashing.take(ctx, hashingTurn)
			must(t, err)
			for i := range 20 {
				all.Go(func() { _, _ = d.CheckPassword(ctx, "192.0.2.1:1", guessed(i), "wrong") })
			}
			synctest.Wait()
			var loggedIn atomic.Bool
			all.Go(func() {
				_, err := d.CheckPassword(ctx, bobsAddress, "bob", "right")
				loggedIn.Store(err == nil)
			})
			synctest.Wait()
			for range 2 { // queues up again, behind those who wait for the hashing itself
				next := make(chan func())
				go func() { again, _ := d.checked.hashing.take(ctx, hashingTurn); next <- again }()
				synctest.Wait()
				release()
				release = <-next
				synctest.Wait()
			}
			if !loggedIn.Load() || len(d.checked.hashing.byKey) < 3 {
				t.Errorf("from %s: bob has not logged in while wrong passwords still wait", bobsAddress)
			}
			cancel()
			all.Wait()
			release()
			if len(d.checked.hashing.byKey) > 0 {
				t.Errorf("%d turns are left", len(d.checked.hashing.byKey))
			}
		})
	}
}
