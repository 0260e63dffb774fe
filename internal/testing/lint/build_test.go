package lint

import (
	"os"
	"strings"
	"testing"
)

// A difference between these flags would make a developer or CI compile everything once more.
func TestBuildFlagsOfTheREADMEAreThoseOfMakeAndCI(t *testing.T) {
	t.Chdir(root)
	const test = "CGO_ENABLED=0 go test -trimpath ./...\n"
	for name, lines := range map[string][]string{
		"README.md": {"CGO_ENABLED=0 go run -trimpath ./cmd/firn demo\n", test},
		".ci/run":   {test},
		"Makefile":  {"export CGO_ENABLED := 0\n", "env GOFLAGS)) -trimpath\n"},
	} {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range lines {
			if !strings.Contains(string(content), line) {
				t.Errorf("%s lacks %q: change the flags in all of these files together", name, line)
			}
		}
	}
}
