//go:build integration

package process

import (
	"context"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

func TestTheCommandsOfTheSecurityPage(t *testing.T) {
	for _, program := range []string{"bash", "openssl", "curl"} {
		if _, err := exec.LookPath(program); err != nil {
			Missing(t, program, err)
		}
	}
	dir := t.TempDir()
	if err := os.Symlink(Firn(t), filepath.Join(dir, "firn")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-c", securityScript(t))
	shell.Dir, shell.Env = dir, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) } // with its nodes
	printed, err := shell.CombinedOutput()
	read := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(dir, name))
		return string(text)
	}
	logs := read("node1.log") + read("node2.log") + read("node3.log")
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, printed, logs)
	}
	for _, want := range []string{"\nhello\n", "TOPIC_AUTHORIZATION_FAILED", "User:alice may not ALTER", "this needs a login"} {
		if !strings.Contains(string(printed), want) {
			t.Errorf("the commands do not print %q", want)
		}
	}
	if !strings.Contains(read("metrics.txt"), "kafka_server_kafkaserver_brokerstate") {
		t.Error("the user for metrics gets none")
	}
	if entries, _ := os.ReadDir(filepath.Join(dir, "bucket")); len(entries) == 0 {
		t.Error("the nodes do not use the common object store")
	}
	for _, user := range []string{"admin", "alice", "metrics"} {
		if strings.Contains(string(printed)+logs, strings.TrimSpace(read(user+".password"))) {
			t.Errorf("the password of %s is shown", user)
		}
	}
	t.Logf("%s\n%s", printed, read("node1.log"))
}

// securityScript is the page's commands on free ports. It ends at the first one that does not do as the page says.
func securityScript(t *testing.T) string {
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", "guides", "security.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## From nothing")
	section, _, _ = strings.Cut(section, "\n## ")
	script := `set -euo pipefail
trap 'kill -KILL $(jobs -p); wait' EXIT
refused() { local status=0; "$@" || status=$?; test $status = 4; }
`
	for _, block := range regexp.MustCompile("(?s)```sh(\n.*?)```").FindAllStringSubmatch(section, -1) {
		script += strings.ReplaceAll(block[1], "\n! ", "\nrefused ")
	}
	var held []net.Listener
	defer func() {
		for _, listener := range held {
			listener.Close()
		}
	}()
	// The last digit of each port is the id of its node.
	moved := map[string]string{}
	return regexp.MustCompile(`127\.0\.0\.1:\d{3}`).ReplaceAllStringFunc(script, func(address string) string {
		for moved[address] == "" {
			moved[address] = loopback(1000 + rand.IntN(2000)) // below the ports that connections are given
			for id := 1; id <= 3; id++ {
				listener, err := net.Listen("tcp", moved[address]+strconv.Itoa(id))
				if err != nil {
					moved[address] = ""
					break
				}
				held = append(held, listener)
			}
		}
		return moved[address]
	})
}
