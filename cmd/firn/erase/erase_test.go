package erase

import "testing"

func TestASecondFileIsRejected(t *testing.T) {
	for _, flag := range []string{"--keys", "--offsets"} {
		cmd := Command()
		if err := cmd.ParseFlags([]string{flag, "a"}); err != nil {
			t.Fatal(err)
		}
		if cmd.ParseFlags([]string{flag, "b"}) == nil {
			t.Errorf("%s ignores its first file", flag)
		}
	}
}
