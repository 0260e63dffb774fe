package defect

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
)

func TestExpectAcceptsTheStatedFailureInABubble(t *testing.T) {
	t.Run("a subtest (with punctuation)", func(t *testing.T) {
		if Expect(t, "an example", `^got (1|2 and details)$`) {
			return
		}
		synctest.Test(t, func(t *testing.T) {
			t.Error("got 1")
			fmt.Fprintln(t.Output(), "a node's log")
			t.Fatal("got 2\nand details")
		})
	})
}

func TestExpectRejectsEveryOtherOutcome(t *testing.T) {
	for name, c := range map[string]struct {
		body func(t *testing.T)
		want string
	}{
		"pass":           {func(t *testing.T) { t.Log("the symptom") }, "did not fail"},
		"skip":           {func(t *testing.T) { t.Skip("the symptom") }, "did not fail"},
		"other failure":  {func(t *testing.T) { t.Fatal("no setup") }, "another reason"},
		"second failure": {func(t *testing.T) { t.Error("the symptom"); t.Error("a leak") }, "another reason"},
		"no message":     {(*testing.T).Fail, "without the expected failure"},
		"panic":          {func(t *testing.T) { t.Error("the symptom"); panic("later") }, "without the expected failure"},
	} {
		t.Run(name, func(t *testing.T) {
			if inChild(t) {
				c.body(t)
				return
			}
			output, err := reproduce(t, regexp.MustCompile("the symptom"))
			if !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got %v, want %q\n%s", err, c.want, output)
			}
		})
	}
}
