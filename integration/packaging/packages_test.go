//go:build integration && long

package packaging

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/process"
)

// root is a root file system that the test has made.
type root string

func (r root) path(name string) string { return filepath.Join(string(r), name) }

// run runs a program in it.
func (r root) run(t *testing.T, line ...string) string {
	t.Helper()
	return run(t, append([]string{"env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "chroot", string(r)}, line...)...)
}

// packageManager installs or upgrades a package, and removes firn as thoroughly as it can.
type packageManager struct {
	install func(t *testing.T, r root, file string)
	remove  func(t *testing.T, r root)
}

// No distribution with rpm can be had from Debian's mirror. So rpm works on Debian's files, of which its database does
// not know.
var packageManagers = map[string]packageManager{
	"deb": {
		install: func(t *testing.T, r root, file string) {
			run(t, "cp", file, r.path("/tmp/firn.deb"))
			r.run(t, "dpkg", "--install", "/tmp/firn.deb")
		},
		remove: func(t *testing.T, r root) { r.run(t, "dpkg", "--purge", "firn") },
	},
	"rpm": {
		install: func(t *testing.T, r root, file string) {
			run(t, "rpm", "--root", string(r), "--upgrade", "--nodeps", file)
		},
		remove: func(t *testing.T, r root) { run(t, "rpm", "--root", string(r), "--erase", "firn") },
	},
}

// TestLongThePackagesInCleanRoots follows each package through its life: installed, set up, used, upgraded, removed.
func TestLongThePackagesInCleanRoots(t *testing.T) {
	clean := bootstrap(t)
	first, next := madeRelease(t), makeRelease(t, repository, "999.0.0")
	for format, manager := range packageManagers {
		t.Run(format, func(t *testing.T) {
			r := root(filepath.Join(t.TempDir(), "root"))
			run(t, "cp", "--archive", string(clean), string(r))
			manager.install(t, r, first.file(ownTarget, format))
			checkInstalled(t, r)
			r.run(t, "systemctl", "enable", "firn")
			job := setUp(t, r)
			node := startUnit(t, r, job)
			job.Write(t)

			manager.install(t, r, next.file(ownTarget, format))
			node.Interrupt()
			if said := r.run(t, "firn", "version"); !strings.HasPrefix(said, "firn v"+next.version+" ") || !isEnabled(r) {
				t.Errorf("after the upgrade it is %s, enabled: %t", said, isEnabled(r))
			}
			node = startUnit(t, r, job)
			job.Read(t)
			node.Interrupt()

			manager.remove(t, r)
			if _, err := os.Stat(r.path("/usr/bin/firn")); err == nil || isEnabled(r) {
				t.Errorf("after the removal it is enabled: %t, and the binary is gone: %v", isEnabled(r), err)
			}
			if owner := r.run(t, "stat", "--format=%U", "/var/lib/firn/log/meta.properties"); owner != "firn" {
				t.Errorf("after the removal the data belongs to %s", owner)
			}
		})
	}
}

// bootstrap makes a minimal Debian with systemd, of the release and from the mirror that this machine's apt uses.
func bootstrap(t *testing.T) root {
	t.Helper()
	for _, program := range []string{"apt-get", "debootstrap", "rpm", "systemd-analyze", "unshare"} {
		if _, err := exec.LookPath(program); err != nil {
			process.Missing(t, program, err)
		}
	}
	if os.Geteuid() != 0 {
		process.Missing(t, "the right to chroot", errors.New("run the test as root"))
	}
	sources := run(t, "apt-get", "indextargets", "--format", "$(CODENAME) $(REPO_URI)", "Label: Debian")
	source := regexp.MustCompile(`(?m)^([a-z]+) (\S+)$`).FindStringSubmatch(sources)
	if source == nil {
		process.Missing(t, "a mirror of Debian", errors.New("apt knows none: run apt-get update on Debian"))
	}
	clean := root(filepath.Join(t.TempDir(), "debian"))
	// What debootstrap mounts ends with its namespace, however it ends.
	run(t, "unshare", "--mount", "debootstrap", "--variant=minbase", "--include=systemd", source[1], string(clean), source[2])
	return clean
}

const unitFile = "/usr/lib/systemd/system/firn.service"

func checkInstalled(t *testing.T, r root) {
	t.Helper()
	for file, want := range map[string]string{
		"/usr/bin/firn": "root:root 755", unitFile: "root:root 644", "/var/lib/firn": "firn:firn 750", "/etc/firn": "root:firn 750",
		"/etc/firn/server.properties": "root:firn 640", "/etc/firn/environment": "root:root 600",
	} {
		if got := r.run(t, "stat", "--format=%U:%G %a", file); got != want {
			t.Errorf("%s is %s, want %s", file, got, want)
		}
	}
	if isEnabled(r) {
		t.Error("the unit is enabled before it is set up")
	}
	// It succeeds with keys that it does not know, and names them.
	if said := run(t, "systemd-analyze", "verify", "--root", string(r), "firn.service"); said != "" {
		t.Errorf("systemd says of the unit: %s", said)
	}
}

func isEnabled(r root) bool {
	_, err := os.Lstat(r.path("/etc/systemd/system/multi-user.target.wants/firn.service"))
	return err == nil
}

// setUp edits both files as an operator does: other ports, a bucket, its credentials. The job needs all of it.
func setUp(t *testing.T, r root) Job {
	t.Helper()
	store, network := process.ServeS3(t, "history"), NewNetwork(t)
	network.Join("node", "9092", "9644")
	job := Job{Firn: asUser(r, "nobody:nogroup", "/", "firn"), Kafka: network.At("node:9092"), HTTP: network.All("node:9644"), Replicas: 1}
	for file, lines := range map[string][]string{
		"/etc/firn/environment": slices.Concat(store.Environment(), hurry),
		"/etc/firn/server.properties": {
			"listeners=PLAINTEXT://" + job.Kafka, "firn.http.listener=" + job.HTTP[0], "firn.object.store=" + store.URL("history", "firn"),
		},
	} {
		write(t, r.path(file), read(t, r.path(file))+strings.Join(lines, "\n")+"\n")
	}
	return job
}

// asUser is the command line that runs one, with variables in front of it, in a root as USER:GROUP.
func asUser(r root, user, dir string, line ...string) []string {
	return append([]string{"chroot", "--userspec=" + user, string(r), "/usr/bin/env", "-i", "--chdir=" + dir}, line...)
}

// startUnit runs the unit's command line with its user, folder and environment, and waits for the node.
func startUnit(t *testing.T, r root, job Job) *process.Session {
	t.Helper()
	unit := readUnit(t, r.path(unitFile))
	env := regexp.MustCompile(`(?m)^\w+=.*$`).FindAllString(read(t, r.path(strings.TrimPrefix(unit["EnvironmentFile"], "-"))), -1)
	if len(env) == 0 || !strings.Contains(read(t, r.path("/etc/firn/server.properties")), job.Kafka) {
		t.Fatal("what the operator has written is gone")
	}
	line := asUser(r, unit["User"]+":"+unit["Group"], unit["WorkingDirectory"], append(env, strings.Fields(unit["ExecStart"])...)...)
	node := serve(t, process.Command{Path: line[0], Args: line[1:]})
	AwaitReady(t, job.HTTP...)
	return node
}
