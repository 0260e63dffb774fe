//go:build integration

package simulation

import (
	"io/fs"
	"os"
	"strings"
	"testing"
)

// An alarm whose message was reworded would never fire, and every seed would pass without it.
func TestTheProductHasTheLogMessagesThatCheckersWaitFor(t *testing.T) {
	var source strings.Builder
	repository := os.DirFS("../..")
	err := fs.WalkDir(repository, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (name == "integration" || name != "." && name[0] == '.'):
			return fs.SkipDir
		case strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go"):
			text, err := fs.ReadFile(repository, name)
			source.Write(text)
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	var prefixes []string
	for _, alarm := range alarms() {
		prefixes = append(prefixes, alarm.begins)
	}
	for _, path := range rarePaths() {
		if path.logs != "" {
			prefixes = append(prefixes, path.logs)
		}
	}
	for _, prefix := range prefixes {
		if !strings.Contains(source.String(), `"`+prefix) {
			t.Errorf("no message of the product starts with %q", prefix)
		}
	}
}
