//go:build integration && long

package packaging

import (
	"debug/buildinfo"
	"debug/elf"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/process"
)

var (
	releaseFolder = flag.String("release", filepath.Join(repository, "bin", "release"), "what `make release` has made")
	targets       = flag.String("targets", "linux/amd64 linux/arm64 darwin/amd64 darwin/arm64", "what it was made for")
)

const ownTarget = runtime.GOOS + "/" + runtime.GOARCH

// release is a folder that packaging/release.sh has filled.
type release struct{ dir, version string }

// madeRelease is that of `make release`.
func madeRelease(t *testing.T) release {
	t.Helper()
	dir, err := filepath.Abs(*releaseFolder)
	charts, _ := filepath.Glob(filepath.Join(dir, "firn-*.tgz"))
	if err != nil || len(charts) != 1 {
		t.Fatalf("%s has no release: run `make test-packages`", dir)
	}
	return release{dir, strings.TrimSuffix(strings.TrimPrefix(filepath.Base(charts[0]), "firn-"), ".tgz")}
}

// makeRelease makes one for this machine, from a checkout.
func makeRelease(t *testing.T, checkout, version string) release {
	t.Helper()
	made := release{filepath.Join(t.TempDir(), "release"), version}
	run(t, "env", "VERSION="+version, filepath.Join(checkout, "packaging", "release.sh"), made.dir, ownTarget)
	return made
}

// name is that of the files for OS/ARCH, without their ending.
func (r release) name(target string) string {
	return "firn_" + r.version + "_" + strings.Replace(target, "/", "_", 1)
}

func (r release) file(target, ending string) string {
	return filepath.Join(r.dir, r.name(target)+"."+ending)
}

// run runs a program that must succeed, however long it takes, and returns what it prints.
func run(t *testing.T, line ...string) string {
	t.Helper()
	output, err := exec.CommandContext(t.Context(), line[0], line[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", line, err, output)
	}
	return strings.TrimSpace(string(output))
}

func TestLongAReleaseHasAllFilesAndTheirChecksums(t *testing.T) {
	made := madeRelease(t)
	chart := "firn-" + made.version + ".tgz"
	want := []string{chart}
	for _, target := range strings.Fields(*targets) {
		want = append(want, made.name(target)+".tar.gz")
		checkArchive(t, made, target)
		if arch, linux := strings.CutPrefix(target, "linux/"); linux {
			want = append(want, made.name(target)+".deb", made.name(target)+".rpm")
			deb := run(t, "dpkg-deb", "--field", made.file(target, "deb"), "Architecture")
			rpm := run(t, "rpm", "--dbpath", t.TempDir(), "--query", "--package", "--queryformat", "%{ARCH}", made.file(target, "rpm"))
			if deb != arch || rpm != map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[arch] {
				t.Errorf("the packages for %s are for %s and %s", target, deb, rpm)
			}
		}
	}
	slices.Sort(want)
	checked := process.Command{Path: "sha256sum", Args: []string{"--check", "--strict", "SHA256SUMS"}, Dir: made.dir, Env: []string{"LC_ALL=C"}}.Output(t)
	if checked != strings.Join(want, ": OK\n")+": OK\n" {
		t.Errorf("there are checksums of\n%swant %q", checked, want)
	}
	rendered := run(t, helm(t), "template", filepath.Join(made.dir, chart), "--kube-version=1.28.0", "--set=image.repository=example.com/firn")
	if !strings.Contains(rendered, `"example.com/firn:`+made.version+`"`) {
		t.Errorf("the chart does not take the image of its version:\n%s", rendered)
	}
}

func checkArchive(t *testing.T, made release, target string) {
	t.Helper()
	dir := t.TempDir()
	run(t, "tar", "--extract", "--directory", dir, "--file", made.file(target, "tar.gz"))
	dir = filepath.Join(dir, made.name(target))
	binary := filepath.Join(dir, "firn")
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		t.Fatal(err)
	}
	goos, arch, _ := strings.Cut(target, "/")
	if built := info.String(); !strings.Contains(built, "GOOS="+goos) || !strings.Contains(built, "GOARCH="+arch) {
		t.Errorf("the binary for %s is %s", target, built)
	}
	licenses := read(t, filepath.Join(dir, "THIRD-PARTY-LICENSES"))
	for _, module := range info.Deps {
		if !strings.Contains(licenses, "==== "+module.Path+"@") {
			t.Errorf("%s has no license of %s", target, module.Path)
		}
	}
	if target != ownTarget {
		return
	}
	commit := run(t, "git", "rev-parse", "HEAD")
	if said := run(t, binary, "version"); !strings.HasPrefix(said, "firn v"+made.version+" ("+commit) {
		t.Errorf("the binary of %s at %s says %q", made.version, commit, said)
	}
	file, err := elf.Open(binary)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if file.Section(".interp") != nil {
		t.Error("the binary is not static")
	}
}

// TestLongAReleaseIsReproducible makes it again later, from a copy whose files have another path, time and mode.
func TestLongAReleaseIsReproducible(t *testing.T) {
	made, copied := madeRelease(t), filepath.Join(t.TempDir(), "copy")
	run(t, "git", "clone", "--quiet", "--no-checkout", repository, copied)
	run(t, "bash", "-euo", "pipefail", "-c", `umask 077
		git -C "$2" reset --quiet "$(git -C "$1" rev-parse HEAD)"
		git -C "$1" ls-files -z --cached --others --exclude-standard |
			tar -C "$1" --create --null --ignore-failed-read --files-from - | tar -C "$2" --extract --touch --no-same-permissions`,
		"bash", repository, copied)
	again := makeRelease(t, copied, made.version)
	sums := read(t, filepath.Join(made.dir, "SHA256SUMS"))
	for line := range strings.Lines(read(t, filepath.Join(again.dir, "SHA256SUMS"))) {
		if !strings.Contains(sums, line) {
			t.Errorf("the second time it is %sand the first time\n%s", line, sums)
		}
	}
}

func TestLongAWrongReleaseIsRefused(t *testing.T) {
	used := t.TempDir()
	write(t, filepath.Join(used, "mine"), "")
	fresh := filepath.Join(t.TempDir(), "release")
	for _, test := range []struct{ version, folder, target, want string }{
		{"1.2", fresh, ownTarget, "is no version"},
		{"1.2.3", fresh, "windows/amd64", "is no target"},
		{"1.2.3", used, ownTarget, "is not empty"},
	} {
		result := process.Command{
			Path: filepath.Join(repository, "packaging", "release.sh"), Args: []string{test.folder, test.target},
			Env: []string{"VERSION=" + test.version},
		}.Run(t)
		if _, err := os.Stat(fresh); err == nil || result.Status != 2 || !strings.Contains(result.Stderr, test.want) {
			t.Errorf("%+v: %+v", test, result)
		}
	}
}

func helm(t *testing.T) string {
	t.Helper()
	return process.Program(t, "FIRN_HELM", filepath.Join(repository, "bin", "tools", "helm"))
}
