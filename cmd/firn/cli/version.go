package cli

import (
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"strings"
)

// VersionInfo says which build this is.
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

// The linker sets these for packaging/release.sh. The revision ends in -dirty if files differed from the commit.
var releaseVersion, releaseRevision string

// CurrentVersion reads what the Go linker noted about the build.
func CurrentVersion() VersionInfo {
	info := VersionInfo{Version: "(devel)", Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH}
	if releaseVersion != "" {
		info.Version = releaseVersion
		info.Revision, info.Modified = strings.CutSuffix(releaseRevision, "-dirty")
		return info
	}
	build, ok := debug.ReadBuildInfo()
	if !ok {
		return info
	}
	if build.Main.Version != "" {
		info.Version = build.Main.Version
	}
	for _, setting := range build.Settings {
		switch setting.Key {
		case "vcs.revision":
			info.Revision = setting.Value
		case "vcs.modified":
			info.Modified = setting.Value == "true"
		}
	}
	return info
}
