package main

import (
	"testing"

	"github.com/firnlog/firn/cmd/firn/erase"
)

func TestEraseRejectsASecondFile(t *testing.T) {
	for _, flag := range []string{"--keys", "--offsets"} {
		cmd := erase.Command()
		if err := cmd.ParseFlags([]string{flag, "a"}); err != nil {
			t.Fatal(err)
		}
		if cmd.ParseFlags([]string{flag, "b"}) == nil {
			t.Errorf("%s ignores its first file", flag)
		}
	}
}
