package keylist

import (
	"math"
	"strings"
	"testing"
)

// withRows returns a list of values to which add has added rows, after it was stored.
func withRows(t *testing.T, wholeTopic bool, add func(*List)) *List {
	t.Helper()
	list, _, err := ReadValues(strings.NewReader("42"), Text, []string{"value:id"}, "")
	if err != nil {
		t.Fatal(err)
	}
	list = list.WithSchemas(t.Context(), renaming{}, "t", Choices{})
	add(list)
	list.FinishRows(wholeTopic)
	if list, err = Decode(list.Encode()); err != nil {
		t.Fatal(err)
	}
	return list
}

func TestAListIdentifiesARowByItsPositionAndTimestamp(t *testing.T) {
	list := withRows(t, true, func(l *List) {
		l.AddRow(1, math.MaxInt64, 7)
		l.AddRow(0, 5, 7)
		l.AddRow(0, 5, 7)
	})
	for r, want := range map[row]bool{
		{0, 5, 7}: true, {1, math.MaxInt64, 7}: true, {0, 5, -1}: true,
		{0, 5, 8}: false, {1, 5, 7}: false, {0, 4, -1}: false, {1, math.MaxInt64 - 1, 7}: false,
	} {
		if got := list.HasRow(int32(r[0]), r[1], r[2]); got != want {
			t.Errorf("HasRow(%v) = %v", r, got)
		}
	}
}

func TestAListKnowsWhetherItHasAllRows(t *testing.T) {
	for _, c := range []struct {
		rows             int64
		wholeTopic, want bool
	}{{0, true, true}, {1, false, false}, {MaxRows, true, true}, {MaxRows + 1, true, false}} {
		list := withRows(t, c.wholeTopic, func(l *List) {
			for offset := range c.rows {
				l.AddRow(0, offset, 0)
			}
		})
		if list.HasAllRows() != c.want {
			t.Errorf("%+v: HasAllRows() = %v", c, !c.want)
		}
	}
}
