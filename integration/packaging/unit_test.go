//go:build integration

package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/process"
)

var (
	repository = filepath.Join("..", "..")
	linuxFiles = filepath.Join(repository, "packaging", "linux")
)

// TestTheUnitStartsANode runs its command line with the settings of the package, in other folders and on other ports.
func TestTheUnitStartsANode(t *testing.T) {
	unit, dir := readUnit(t, filepath.Join(linuxFiles, "firn.service")), t.TempDir()
	network := NewNetwork(t)
	network.Join("127.0.0.1", "9092", "9644")
	// The unit lets a node write nowhere else.
	elsewhere := strings.NewReplacer("/var/lib/"+unit["StateDirectory"], filepath.Join(dir, "state"), "/etc/firn", dir)
	settings := regexp.MustCompile(`(?m)^[^#\n].*$`).FindAllString(read(t, filepath.Join(linuxFiles, "server.properties")), -1)
	write(t, filepath.Join(dir, "server.properties"), elsewhere.Replace(strings.Join(network.translate("", settings), "\n")))
	args := strings.Fields(elsewhere.Replace(unit["ExecStart"]))[1:]
	node := network.Serve("", args, nil)
	job := Job{Firn: []string{process.Firn(t)}, Kafka: network.At("127.0.0.1:9092"), HTTP: network.All("127.0.0.1:9644"), Replicas: 1}
	AwaitReady(t, job.HTTP...)
	job.Write(t)
	reload := exec.Command("sh", "-c", unit["ExecReload"])
	reload.Env = []string{"MAINPID=" + strconv.Itoa(node.PID())}
	if output, err := reload.CombinedOutput(); err != nil || unit["ExecReload"] == "" {
		t.Errorf("ExecReload=%s: %v %s", unit["ExecReload"], err, output)
	}
	job.Read(t) // a node without TLS survives it
	node.Interrupt()
	if _, err := os.Stat(filepath.Join(dir, "state", "log", "meta.properties")); err != nil {
		t.Errorf("the data is not in the unit's StateDirectory: %v", err)
	}
}

func TestTheExamplesInTheSettingsMakeANodeOfACluster(t *testing.T) {
	text := regexp.MustCompile(`(?m)^#(\w)`).ReplaceAllString(read(t, filepath.Join(linuxFiles, "server.properties")), "$1")
	cfg, err := firn.LoadConfig(firn.Sources{FileName: "server.properties", File: []byte(text)})
	if err != nil {
		t.Fatal(err)
	}
	if err := cfg.CheckQuorum(); err != nil || cfg.Alone() || !strings.HasPrefix(cfg.ObjectStore, "s3://") {
		t.Errorf("the voters are %v and the store is %s: %v", cfg.Quorum.Voters, cfg.ObjectStore, err)
	}
}

// readUnit has the value of each key of a unit.
func readUnit(t *testing.T, file string) map[string]string {
	t.Helper()
	values := map[string]string{}
	for _, line := range regexp.MustCompile(`(?m)^(\w+)=(.*)$`).FindAllStringSubmatch(read(t, file), -1) {
		values[line[1]] = line[2]
	}
	return values
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func write(t *testing.T, file, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
