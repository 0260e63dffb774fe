package memory

import (
	"strconv"
	"testing"
)

func TestUsersWhoHoldLittleAreAdmittedToAFullLedger(t *testing.T) {
	const limit, little = 3200, 100
	l := NewLedger(limit)
	l.Set(new(Account), "", limit*3/2) // loaded state has no user
	if l.Admit("", 1, true) == nil || l.Admit("bob", little+1, true) == nil {
		t.Error("a full ledger admitted more than the allowance of a known user")
	}
	for i := range 100 {
		if user := strconv.Itoa(i); l.Admit(user, little, false) == nil {
			l.Set(new(Account), user, little)
		}
	}
	if l.Used() != 2*limit {
		t.Errorf("small users filled the ledger to %d bytes, want %d", l.Used(), 2*limit)
	}
}
