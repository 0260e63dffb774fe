//go:build integration && long && linux

package containers

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/firnlog/firn/integration/process"
)

const (
	checkout = "../.."
	// besideDaemon is set in the process that runs the tests.
	besideDaemon = "TESTS_BESIDE_DAEMON"
)

func TestMain(m *testing.M) {
	if os.Getenv(besideDaemon) != "" {
		os.Exit(m.Run())
	}
	if err := runBesideDaemon(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// runBesideDaemon runs this program again, in the namespaces of a new daemon.
func runBesideDaemon() error {
	if _, err := exec.LookPath("dockerd"); err != nil || os.Geteuid() != 0 {
		return fmt.Errorf("these tests need root and Debian's docker.io: user %d, %v", os.Geteuid(), err)
	}
	dir, err := os.MkdirTemp("", "firn-docker")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	args := []string{"--net", "--mount-proc", "--pid", "--kill-child", "bash", "testdata/daemon.sh", dir}
	cmd := exec.Command("unshare", append(args, os.Args...)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), besideDaemon+"=1"), os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd.Run()
}

// sh runs commands in the checkout, and returns their output. All must succeed.
func sh(t *testing.T, commands string) string {
	t.Helper()
	args := []string{"280", "bash", "-euo", "pipefail", "-c", "trap 'jobs -p | xargs -r kill' EXIT\n" + commands}
	return strings.TrimSpace(process.Command{Path: "timeout", Args: args, Dir: checkout}.Output(t))
}

// expect runs commands whose output must contain a text.
func expect(t *testing.T, commands, want string) {
	t.Helper()
	if got := sh(t, commands); !strings.Contains(got, want) {
		t.Errorf("%s printed no %q:\n%s", commands, want, got)
	}
}

// cleanUp removes all containers, volumes and networks after a test, and shows the logs if it has failed.
func cleanUp(t *testing.T) {
	t.Cleanup(func() {
		output, err := exec.Command("bash", "-ec", `
			for id in $(docker ps -qa); do docker logs --tail 30 $id; docker rm -fv $id; done
			docker volume ls -q | xargs -r docker volume rm
			docker network prune -f`).CombinedOutput()
		if err != nil || t.Failed() {
			t.Errorf("clean-up: %v\n%s", err, output)
		}
	})
}

func expectNothingLeft(t *testing.T) {
	t.Helper()
	if left := sh(t, "docker ps -qa; docker volume ls -q; docker network ls -qf type=custom"); left != "" {
		t.Errorf("left behind:\n%s", left)
	}
}

// examples returns a page's code blocks in one language.
func examples(t *testing.T, page, language string) (blocks []string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(checkout, "docs", page))
	for _, match := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllSubmatch(text, -1) {
		blocks = append(blocks, string(match[1]))
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no %s: %v", page, language, err)
	}
	return blocks
}
