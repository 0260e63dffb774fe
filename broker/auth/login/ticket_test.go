package login

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestATicketEndsWithItsPassword(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, first := newDoor(t, nil, byPassword()), credentialsOf(t, "bob", "first")
		d.has(first...)
		bob, err := d.PasswordTicket(t.Context(), "", "bob", "first")
		must(t, err)
		alice, err := d.PasswordTicket(t.Context(), "", "alice", "plain-secret")
		must(t, err)
		if _, err := d.PasswordTicket(t.Context(), "", "bob", "second"); err != ErrRejected {
			t.Errorf("a wrong password: %v", err)
		}
		d.has(append(first, credentialsOf(t, "carol", "hers")...)...)
		if !bob.Holds() {
			t.Error("it ends when another user comes")
		}
		d.has(credentialsOf(t, "bob", "second")...)
		if bob.Holds() {
			t.Error("it outlasts its password")
		}
		d.has()
		if bob.Holds() || !alice.Holds() {
			t.Errorf("without SCRAM users bob's holds: %t, that of a PLAIN user: %t", bob.Holds(), alice.Holds())
		}
	})
}

func TestATicketEndsWithItsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := newKey("1")
		ticket, err := newIssuer(t, key).TokenTicket(t.Context(), "", token(t, key, nil))
		must(t, err)
		if !ticket.Holds() || time.Until(ticket.Expires).Round(time.Minute) != time.Hour {
			t.Errorf("%+v", ticket)
		}
		time.Sleep(time.Hour)
		if ticket.Holds() {
			t.Error("it outlasts its token")
		}
	})
}
