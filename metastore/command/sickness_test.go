package command

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func sampleSickness() SetSickness {
	return SetSickness{ID: 3, Epoch: 78, Sickness: 2, Changes: sampleDetailedChanges()}
}

func TestSetSicknessKeepsItsEncoding(t *testing.T) {
	want := sampleSickness()
	stored := checkGolden(t, "sickness.golden", []string{want.Type().String()}, [][]byte{Encode(want)})
	got, err := Decode(stored[0])
	if diff := cmp.Diff(Command(want), got); err != nil || diff != "" {
		t.Errorf("it reads back differently (-want +got): %v\n%s", err, diff)
	}
}
