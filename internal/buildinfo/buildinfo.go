package buildinfo

import (
	"runtime/debug"
	"strings"
)

// Release is the name of the release that this source tree belongs to. packaging/release.sh reads this line.
const Release = "0.6"

const modulePath = "github.com/firnlog/firn"

// The linker sets these for packaging/release.sh and the Dockerfile. The revision ends in -dirty if files differed from
// the commit.
var releaseVersion, releaseRevision string

// Build identifies a binary.
type Build struct {
	Version  string // a semantic version with a leading v
	Revision string // the commit; empty if unknown
	Modified bool   // files differed from the commit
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
		if module.Path == modulePath { // firn is embedded, and the commit is that of another program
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

// versionOf returns the version to report for a Go module version. If Go found no git tag, it is based on Release.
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
