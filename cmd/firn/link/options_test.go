package link

import "testing"

func TestPatternsAreJoined(t *testing.T) {
	var p patternFlag
	for _, text := range []string{"orders, pay.*", `a{1,3},b\,c`} {
		if err := p.Set(text); err != nil {
			t.Fatal(err)
		}
	}
	if want := `orders|pay.*|a{1,3}|b\,c`; p.String() != want {
		t.Errorf("got %s, want %s", p, want)
	}
	for _, text := range []string{"", "*", "a,,b", "(a"} {
		if p.Set(text) == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
