//go:build integration

package overlay

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAToolchainThatDoesNotFitIsRejected(t *testing.T) {
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, "src", "runtime"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(root, "src", "runtime", "proc.go"), []byte("package runtime"), 0o644); err != nil {
		t.Fatal(err)
	}
	for want, toolchain := range map[string]Toolchain{
		"written for go1.27, and this is go1.28.1": {Version: "go1.28.1", Root: root},
		"and this is devel":                        {Version: "devel go1.27-1234567", Root: root},
		"is in the module cache":                   {Version: "go1.27.1", Root: root, ModuleCache: filepath.Dir(root)},
		"0 times instead of 1":                     {Version: "go1.27.1 X:nogreenteagc", Root: root, ModuleCache: root + "2"},
		"no such file":                             {Version: "go1.27.1", Root: t.TempDir()},
	} {
		directory := filepath.Join(t.TempDir(), "overlay")
		if _, err := Write(toolchain, directory); !errors.Is(err, ErrUnfit) || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want an error with %q", toolchain, err, want)
		}
		if _, err := os.Stat(directory); err == nil {
			t.Errorf("%+v: a part of the overlay was written", toolchain)
		}
	}
}
