package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheConsoleKnowsTheDocumentsAsTheyAre(t *testing.T) {
	want, err := translate("../../view")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile("../source/view.ts"); err != nil || string(got) != want {
		t.Errorf("admin/view has changed: run `go generate ./admin/console`, then `make console`, which tells "+
			"whether the screens still fit (%v)", err)
	}
}

func TestTypesAreWhatJSONMakesOfThem(t *testing.T) {
	for source, want := range map[string]string{
		"const PathA, hidden = `/a`, `/b`":                    `export const PathA = "/a";`,
		"type A struct { B int64 `json:\"b\"` }":              "export type A = {\n  b: number;\n};",
		"type A struct { B *bool `json:\"b,omitempty\"` }":    "b?: (boolean | null);",
		"type A struct { B int64 `json:\"b,string\"` }":       "b: string;",
		"type A struct { B; C []byte `json:\"c\"` }":          "A = B & {\n  c: string;",
		"type A map[int32][]B":                                "A = Record<string, B[]>;",
		"type A struct { B chan int `json:\"-\"`; c func() }": "A = {\n};",
		"type A struct { B chan int `json:\"b\"` }":           "no TypeScript type for",
		"type A struct { B int }":                             "B has no JSON name",
	} {
		folder := t.TempDir()
		os.WriteFile(filepath.Join(folder, "a.go"), []byte("package a\n"+source), 0o600)
		got, err := translate(folder)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || strings.Contains(got, "hidden") {
			t.Errorf("%s gives\n%s", source, got)
		}
	}
}
