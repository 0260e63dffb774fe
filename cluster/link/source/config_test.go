package source

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
)

func TestCredentialsGoOnlyToTheBootstrapServersOfTheirFile(t *testing.T) {
	const login = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=u\nsasl.password=hush\n"
	for name, c := range map[string]struct{ file, cluster, want string }{
		"no credentials":    {"", "", "[chosen:1] <nil>"},
		"listed":            {login + "bootstrap.servers=CHOSEN:1, kafka:2", "", "[CHOSEN:1 kafka:2] <nil>"},
		"not listed":        {login + "bootstrap.servers=kafka:2", "", "chosen:1 is not in the bootstrap.servers"},
		"no list":           {login, "", "add bootstrap.servers"},
		"no list, later":    {login, "id", "add bootstrap.servers"},
		"not listed, later": {login + "bootstrap.servers=kafka:2", "id", "[kafka:2] <nil>"},
		"joined address":    {"bootstrap.servers=kafka:2\\\nsasl.password=hush", "", "bootstrap.servers contains another property"},
		"invalid address":   {"bootstrap.servers=kafka:2\\\nhush", "", "must be a list of HOST:PORT"},
		"joined protocol":   {"security.protocol=SASL_SSL sasl.password=hush", "", "security.protocol contains another property"},
		"invalid protocol":  {"security.protocol=SASL_SSL hush", "", "security.protocol is"},
		"joined mechanism":  {login + "sasl.mechanism=PLAIN sasl.password=hush", "", "sasl.mechanism contains another property"},
		"invalid mechanism": {login + "sasl.mechanism=PLAIN hush", "", "sasl.mechanism is"},
		"unclosed quote":    {login + `sasl.jaas.config=M required password="hush`, "", "sasl.jaas.config"},
		"invalid escape":    {`sasl.password=hush\uhush`, "", "line 1"},
		"only in variables": {strings.ReplaceAll(login, "hush", ""), "", "requires a user name and a password"},
	} {
		options := Options{Dir: t.TempDir(), Environ: []string{"FIRN_CLIENT_SASL_PASSWORD=hush"}}
		if err := os.WriteFile(filepath.Join(options.Dir, "old.properties"), []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg, err := options.load(Link{Name: "old", Addresses: []string{"chosen:1"}, ClusterID: c.cluster})
		if got := fmt.Sprint(cfg.bootstrap, err); !strings.Contains(got, c.want) || strings.Contains(got, "hush") {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestBrokersFoundBeforeTheFileExistedGetNoCredentials(t *testing.T) {
	client := Client{bootstrap: []string{"chosen:1"}, brokers: map[kafka.BrokerID]string{1: "chosen:2"}}
	if brokers := client.brokersUnder(config{bootstrap: []string{"kafka:1"}}); brokers != nil {
		t.Errorf("got %v", brokers)
	}
}

func TestANameSelectsOnlyItsOwnFile(t *testing.T) {
	dir := t.TempDir()
	options := Options{Dir: dir, Files: map[string]string{"missing": filepath.Join(dir, "x"), "directory": dir}}
	for _, name := range []string{"", "../old", "a/b", `a\b`, "a.b", "Old", "-a", "a\x00b", strings.Repeat("a", 65), "missing", "directory"} {
		if file, err := options.fileOf(name); err == nil {
			t.Errorf("%q has the file %q", name, file)
		}
	}
	if file, err := options.fileOf("eu-west_1"); file != "" || err != nil {
		t.Errorf("a link without a file: %q, %v", file, err)
	}
}

func TestAnAddressIsAHostAndAPort(t *testing.T) {
	for _, address := range []string{"", "kafka", ":1", "kafka:0", "kafka:65536", "SSL://kafka:1", "u:hush@kafka:1", "a b:1"} {
		if err := ValidateAddresses([]string{address}); err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: %v", address, err)
		}
	}
	if err := ValidateAddresses([]string{"[::1]:9092", "kafka:65535"}); err != nil {
		t.Error(err)
	}
}
