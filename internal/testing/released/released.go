package released

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// record is used at release time to replace the lists.
var record = flag.Bool("record-released", false, "replace the released lists with what this build offers")

// changed is the prefix of a line that records a deliberate change to the list entry above it. The new value, a colon
// and the reason follow.
const changed = "  is "

// promise is a list entry: a released name and its value.
type promise struct{ name, value string }

// Check compares offered, the names and values of this build, with lists/LIST.txt. It fails the test for each listed
// item that is missing from offered or has a different value. Unlisted items may change until the next release; the
// flag -record-released replaces the list with offered.
func Check(t testing.TB, list string, offered map[string]string) {
	t.Helper()
	checkPart(t, list, "", offered)
}

// checkPart is Check for the entries whose names start with a prefix.
func checkPart(t testing.TB, list, prefix string, offered map[string]string) {
	t.Helper()
	file, text, promises := read(t, list)
	promises = slices.DeleteFunc(promises, func(p promise) bool { return !strings.HasPrefix(p.name, prefix) })
	for _, broken := range compare(promises, offered) {
		t.Errorf("%s: %s", list, broken)
	}
	if !*record || t.Failed() {
		return
	}
	text = replace(text, prefix, offered)
	if err := os.WriteFile(file, text, 0o644); err != nil {
		t.Fatal(err)
	}
}

// replace returns a list in which offered replaces the entries with a prefix, and the notes on their changes.
func replace(text []byte, prefix string, offered map[string]string) (list []byte) {
	replaced := false
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, changed) {
			replaced = line[0] != '#' && strings.HasPrefix(line, prefix)
		}
		if !replaced {
			list = append(list, line...)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(offered)) {
		list = fmt.Appendf(list, "%s = %s\n", name, offered[name])
	}
	return list
}

// Names returns the names in a list.
func Names(t testing.TB, list string) []string {
	t.Helper()
	_, _, promises := read(t, list)
	names := make([]string, len(promises))
	for i, p := range promises {
		names[i] = p.name
	}
	return names
}

func read(t testing.TB, list string) (file string, text []byte, promises []promise) {
	t.Helper()
	file = filepath.Join(root(t), "internal", "testing", "released", "lists", list+".txt")
	text, err := os.ReadFile(file)
	if err != nil && (!*record || !errors.Is(err, fs.ErrNotExist)) {
		t.Fatal(err)
	}
	promises, err = parse(string(text))
	if err != nil {
		t.Fatalf("%s: %v", list, err)
	}
	if len(promises) == 0 && !*record {
		t.Fatalf("%s is empty", list)
	}
	return file, text, promises
}

// parse reads a list of "name = value" lines and # comments. An indented line "is VALUE: reason" replaces the value of
// the entry above it.
func parse(text string) ([]promise, error) {
	var promises []promise
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if line == "" || line[0] == '#' {
			continue
		}
		if now, ok := strings.CutPrefix(line, changed); ok {
			value, reason, found := strings.Cut(now, ": ")
			if !found || reason == "" || len(promises) == 0 {
				return nil, fmt.Errorf("%q must follow an entry and say VALUE: REASON", line)
			}
			promises[len(promises)-1].value = value
			continue
		}
		name, value, found := strings.Cut(line, " = ")
		if !found {
			return nil, fmt.Errorf("%q is not NAME = VALUE", line)
		}
		promises = append(promises, promise{name: name, value: value})
	}
	return promises, nil
}

// compare returns an error message, with advice, for each released item that is missing from offered or has a different
// value.
func compare(promises []promise, offered map[string]string) []string {
	var broken []string
	for _, p := range promises {
		value, there := offered[p.name]
		switch {
		case !there:
			broken = append(broken, fmt.Sprintf("%s is gone, and programs use it. Keep it, or delete its line "+
				"in internal/testing/released/lists and tell users in docs/guides/upgrade.md", p.name))
		case value != p.value:
			broken = append(broken, fmt.Sprintf("%s is %q and was released as %q. Keep that, or, if it was wrong, write "+
				"%q below its line in internal/testing/released/lists with the reason, and tell users in docs/guides/upgrade.md",
				p.name, value, p.value, changed+value+": REASON"))
		}
	}
	return broken
}

// root returns the module's root directory.
func root(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			t.Fatal("no go.mod above the working directory")
		}
		dir = parent
	}
}
