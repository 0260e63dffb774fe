package records

import "testing"

func TestPartitionsOnTheCommandLine(t *testing.T) {
	choice, err := ParsePartitionChoice([]string{"a", "b:0,7"})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		topic     string
		partition int32
		want      bool
	}{{"a", 5, true}, {"b", 0, true}, {"b", 7, true}, {"b", 1, false}, {"c", 0, false}} {
		if got := choice.Has(test.topic, test.partition); got != test.want {
			t.Errorf("%s %d is chosen: %v", test.topic, test.partition, got)
		}
	}
	if !(PartitionChoice{}).Has("any", 3) {
		t.Error("no choice leaves something out")
	}
	for _, wrong := range []string{"t:", "t:-1", "t:1,", ":1", "t:4294967296"} {
		if _, err := ParsePartitionChoice([]string{wrong}); err == nil {
			t.Errorf("%q was accepted", wrong)
		}
	}
}
