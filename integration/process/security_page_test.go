//go:build integration

package process

import (
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestTheCommandsOfTheSecurityPage(t *testing.T) {
	run := runPage(t, securityScript(t), nil, "openssl", "curl")
	for _, want := range []string{"\nhello\n", "TOPIC_AUTHORIZATION_FAILED", "User:alice is not authorized to ALTER"} {
		if !strings.Contains(run.printed, want) {
			t.Errorf("the commands do not print %q", want)
		}
	}
	if !strings.Contains(run.read("metrics.txt"), "kafka_server_kafkaserver_brokerstate") {
		t.Error("the user for metrics gets none")
	}
	if totals := run.read("totals.txt"); !strings.Contains(totals, "brokerstate") || strings.Contains(totals, "orders") ||
		!strings.Contains(run.read("metrics.txt"), `topic="orders"`) {
		t.Error("the topic's name does not depend on the login")
	}
	if entries, _ := os.ReadDir(filepath.Join(run.dir, "bucket")); len(entries) == 0 {
		t.Error("the nodes do not use the common object store")
	}
	for _, user := range []string{"admin", "alice", "metrics"} {
		if strings.Contains(run.printed+run.logs, strings.TrimSpace(run.read(user+".password"))) {
			t.Errorf("the password of %s is shown", user)
		}
	}
	t.Logf("%s\n%s", run.printed, run.read("node1.log"))
}

// securityScript is the page's commands on free ports. It ends at the first one that does not do as the page says.
func securityScript(t *testing.T) string {
	script := `refused() { local status=0; "$@" || status=$?; test $status = 4; }` + "\n" +
		strings.ReplaceAll(pageCommands(t, "guides/security.md", "Set up three", "Client properties"), "\n! ", "\nrefused ")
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
