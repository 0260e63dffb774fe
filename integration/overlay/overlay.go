package overlay

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/version"
	"os"
	"path/filepath"
	"strings"
)

// release is the Go release whose runtime the patches were written for. Another one may have new sources of
// nondeterminism even if every edit applies, so raise it only after seeds replay there.
const release = "go1.27"

// ErrUnfit means that the overlay cannot be used with a toolchain.
var ErrUnfit = errors.New("the runtime overlay does not fit this Go toolchain")

// Toolchain is the output of `go env -json GOVERSION GOROOT GOMODCACHE`.
type Toolchain struct {
	Version     string `json:"GOVERSION"`
	Root        string `json:"GOROOT"`
	ModuleCache string `json:"GOMODCACHE"`
}

// Write writes the patched files into a directory, and returns the file to pass to -overlay.
func Write(toolchain Toolchain, directory string) (string, error) {
	files, err := patch(toolchain)
	if err != nil {
		return "", err
	}
	if directory, err = filepath.Abs(directory); err != nil {
		return "", err
	}
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return "", err
	}
	replaced := map[string]string{}
	for name, content := range files {
		// Without the suffix .go, no Go tool takes the directory for a package.
		patched := filepath.Join(directory, strings.ReplaceAll(name, "/", "-")+".txt")
		if err := os.WriteFile(patched, []byte(content), 0o644); err != nil {
			return "", err
		}
		replaced[filepath.Join(toolchain.Root, "src", name)] = patched
	}
	index, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		return "", err
	}
	path := filepath.Join(directory, "overlay.json")
	return path, os.WriteFile(path, index, 0o644)
}

// patch returns the content of each added or edited file, by its path below GOROOT/src.
func patch(toolchain Toolchain) (map[string]string, error) {
	name, _, _ := strings.Cut(toolchain.Version, " ") // experiments may follow
	if version.Lang(name) != release {
		return nil, fmt.Errorf("%w: it is written for %s, and this is %s", ErrUnfit, release, toolchain.Version)
	}
	below, err := filepath.Rel(toolchain.ModuleCache, toolchain.Root)
	if toolchain.ModuleCache != "" && err == nil && filepath.IsLocal(below) {
		return nil, fmt.Errorf("%w: GOROOT (%s) is in the module cache, where Go rejects overlays; install %s elsewhere",
			ErrUnfit, toolchain.Root, release)
	}
	files := additions()
	for _, e := range edits() {
		content, found := files[e.file]
		if !found {
			original, err := os.ReadFile(filepath.Join(toolchain.Root, "src", e.file))
			if err != nil {
				return nil, fmt.Errorf("%w: %w", ErrUnfit, err)
			}
			content = string(original)
		}
		if count := strings.Count(content, e.text); count != e.count {
			return nil, fmt.Errorf("%w: %s of %s contains %q %d times instead of %d",
				ErrUnfit, e.file, toolchain.Version, e.text, count, e.count)
		}
		files[e.file] = strings.ReplaceAll(content, e.text, e.replacement)
	}
	return files, nil
}
