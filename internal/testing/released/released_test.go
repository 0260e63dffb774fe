package released

import (
	"strings"
	"testing"
)

func TestPromisesThatAreBroken(t *testing.T) {
	promises, err := parse("# a comment\nkept = 1\nraised = 1\n  is 2: one was too few\ngone = x = y\n")
	if err != nil {
		t.Fatal(err)
	}
	if broken := compare(promises, map[string]string{"kept": "1", "raised": "2", "gone": "x = y", "new": ""}); broken != nil {
		t.Errorf("all promises are kept, but %q", broken)
	}
	broken := compare(promises, map[string]string{"kept": "3", "raised": "1"})
	if len(broken) != 3 {
		t.Fatalf("three are broken, not %q", broken)
	}
	for i, want := range []string{`kept is "3" and was released as "1"`, `raised is "1"`, "gone is gone"} {
		if !strings.HasPrefix(broken[i], want) {
			t.Errorf("%q does not begin with %q", broken[i], want)
		}
	}
	for _, text := range []string{"no value\n", "  is 2: nothing above\n", "a = 1\n  is 2\n"} {
		if _, err := parse(text); err == nil {
			t.Errorf("%q was taken for a list", text)
		}
	}
}

func TestARecordReplacesEntriesAndTheirChanges(t *testing.T) {
	const list = "# a comment\nA x = 1\n  is 2: too few\nB x = 1\n  is 3: too few\nA gone = 1\n"
	for prefix, want := range map[string]string{
		"":   "# a comment\nA new = 1\nA x = 2\n",
		"A ": "# a comment\nB x = 1\n  is 3: too few\nA new = 1\nA x = 2\n",
	} {
		if got := replace([]byte(list), prefix, map[string]string{"A x": "2", "A new": "1"}); string(got) != want {
			t.Errorf("with the prefix %q, the list is\n%s", prefix, got)
		}
	}
}
