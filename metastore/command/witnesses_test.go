package command

import (
	"slices"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

// A release that reads the witnesses as a plain list finds the same brokers in it.
func TestRestartedWitnessesAreListedTwice(t *testing.T) {
	type ids = []kafka.BrokerID
	data := AppendWitnesses(nil, ids{1, 2, 3}, ids{2, 4})
	plain, c := NewCursor(data), NewCursor(data)
	if listed := plain.Brokers(); !slices.Equal(listed, ids{1, 2, 3, 2}) {
		t.Errorf("the list is %v", listed)
	}
	if witnesses, restarted := c.Witnesses(); !slices.Equal(witnesses, ids{1, 2, 3}) || !slices.Equal(restarted, ids{2}) {
		t.Errorf("witnesses are %v, restarted are %v", witnesses, restarted)
	}
}
