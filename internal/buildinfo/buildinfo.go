package buildinfo

import (
	"runtime/debug"
	"strings"
)

// Release is the name of the release that this source tree belongs to. packaging/release.sh reads this line.
const Release = "0.9"

const modulePath = "github.com/firnlog/firn"

// releaseVersion and releaseRevision are set at link time: both by packaging/release.sh, and the version also by the
// Dockerfile. The revision ends in -dirty if the working tree had uncommitted changes.
var releaseVersion, releaseRevision string

// Build identifies a binary.
type Build struct {
	Version  string // a semantic version with a leading v
	Revision string // the commit; empty if unknown
	Modified bool   // true if the working tree had uncommitted changes
}

// Current returns the build of this program.
func Current() Build {
	if releaseVersion != "" {
		revision, modified := strings.CutSuffix(releaseRevision, "-dirty")
		return Build{Version: releaseVersion, Revision: revision, Modified: modified}
	}
	info, known := debug.ReadBuildInfo()
	if !known {
		return Build{Version: versionOf("")}
	}
	return buildOf(info)
}

func buildOf(info *debug.BuildInfo) Build {
	for _, module := range info.Deps {
		if module.Path == modulePath { // firn is a dependency, so the VCS settings describe the program that embeds it
			return Build{Version: versionOf(module.Version)}
		}
	}
	build := Build{Version: versionOf(info.Main.Version)}
	for _, setting := range info.Settings {
		switch setting.Key {
		case "vcs.revision":
			build.Revision = setting.Value
		case "vcs.modified":
			build.Modified = setting.Value == "true"
		}
	}
	return build
}

// versionOf returns the version to report for a Go module version. For a development build or a v0.0.0 pseudo-version,
// it derives the version from Release.
func versionOf(module string) string {
	const release = "v" + Release + ".0"
	if module == "" || module == "(devel)" {
		return release + "-devel"
	}
	if commit, untagged := strings.CutPrefix(module, "v0.0.0"); untagged {
		return release + commit
	}
	return module
}
