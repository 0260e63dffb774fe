package buildinfo

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"
)

func TestABuildWithoutATagIsNamedAfterTheRelease(t *testing.T) {
	for module, want := range map[string]string{
		"":        "v" + Release + ".0-devel",
		"(devel)": "v" + Release + ".0-devel",
		"v0.0.0-20260102030405-0123456789ab+dirty": "v" + Release + ".0-20260102030405-0123456789ab+dirty",
		"v1.2.3": "v1.2.3",
	} {
		firn := debug.Module{Path: modulePath, Version: module}
		info := &debug.BuildInfo{
			Main:     firn,
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: "0123"}, {Key: "vcs.modified", Value: "true"}},
		}
		if got := buildOf(info); got != (Build{Version: want, Revision: "0123", Modified: true}) {
			t.Errorf("module version %q: got %+v, want %s with the commit", module, got, want)
		}
		info.Main, info.Deps = debug.Module{Path: "example.com/host", Version: "v9.0.0"}, []*debug.Module{&firn}
		if got := buildOf(info); got != (Build{Version: want}) {
			t.Errorf("embedded at %q: got %+v, want %s without a commit", module, got, want)
		}
	}
}

// The linker silently ignores -X for a variable that does not exist.
func TestPackagingAgreesWithThisPackage(t *testing.T) {
	for file, want := range map[string]string{
		"Dockerfile":                      modulePath + "/internal/buildinfo.releaseVersion=",
		"packaging/release.sh":            modulePath + "/internal/buildinfo\n",
		"packaging/chart/firn/Chart.yaml": `appVersion: "` + Release + `.0"`,
	} {
		if text, err := os.ReadFile("../../" + file); err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s does not contain %q (error: %v)", file, want, err)
		}
	}
}
