package golden

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files and pages; released bytes must never change")

// Read returns the content of a file without comparing it. With -rewrite, it first stores got there.
func Read(t testing.TB, path, got string) string {
	t.Helper()
	if *rewrite {
		if err := os.WriteFile(path, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return content(t, path)
}

// Check fails the test unless a file has the content got.
func Check(t testing.TB, path, got string) {
	t.Helper()
	if diff := cmp.Diff(Read(t, path, got), got); diff != "" {
		t.Errorf("%s differs; if that is intended, run the test with -rewrite (-file +got):\n%s", path, diff)
	}
}

// CheckPart is like Check for the part of a file between two markers. An empty end means the end of the file.
func CheckPart(t testing.TB, path, begin, end, got string) {
	t.Helper()
	before, rest, found := strings.Cut(content(t, path), begin)
	_, after, ends := strings.Cut(rest, end)
	if !found || !ends {
		t.Fatalf("%s lacks the marker %q or %q", path, begin, end)
	}
	if end == "" {
		after = ""
	}
	Check(t, path, before+begin+got+end+after)
}

func content(t testing.TB, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
