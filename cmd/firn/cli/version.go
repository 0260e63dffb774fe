package cli

import (
	"fmt"
	"io"
	"runtime"

	"github.com/firnlog/firn/internal/buildinfo"
)

// VersionInfo identifies a build of firn.
type VersionInfo struct {
	Version  string `json:"version"`
	Revision string `json:"revision"`
	Modified bool   `json:"modified"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

// WriteText prints the build on one line.
func (v *VersionInfo) WriteText(w io.Writer) error {
	text := "firn " + v.Version
	if v.Revision != "" {
		text += " (" + v.Revision
		if v.Modified {
			text += ", modified"
		}
		text += ")"
	}
	_, err := fmt.Fprintf(w, "%s %s %s\n", text, v.Go, v.Platform)
	return err
}

// CurrentVersion describes this binary.
func CurrentVersion() VersionInfo {
	build := buildinfo.Current()
	return VersionInfo{
		Version: build.Version, Revision: build.Revision, Modified: build.Modified,
		Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH,
	}
}
