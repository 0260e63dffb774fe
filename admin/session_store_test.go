package admin

import (
	"strconv"
	"testing"
	"time"
)

func TestTheOldestSessionMakesRoom(t *testing.T) {
	var store sessionStore
	open := func(principal string) string {
		secret, _ := store.Open(principal, time.Time{}, func() bool { return true })
		return secret
	}
	lasts := func(secret string) bool { _, found := store.Find(secret); return found }
	others, first, second := open("User:bob"), open("User:script"), open("User:script")
	for range maxPrincipalSessions - 1 {
		open("User:script")
	}
	if lasts(first) || !lasts(second) || !lasts(others) {
		t.Errorf("its first %t, its second %t, another's %t", lasts(first), lasts(second), lasts(others))
	}
	for i := len(store.sessions); i < maxSessions; i++ {
		store.opened++
		store.sessions[sessionKey{byte(i), byte(i >> 8)}] = session{
			Principal: strconv.Itoa(i), Expires: time.Now().Add(time.Hour), number: store.opened,
		}
	}
	if newest := open("User:carol"); lasts(others) || !lasts(newest) || len(store.sessions) != maxSessions {
		t.Errorf("the oldest %t, the newest %t, of %d", lasts(others), lasts(newest), len(store.sessions))
	}
}
