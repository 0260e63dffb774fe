package config

import (
	"path/filepath"
	"strings"
	"testing"
)

// expect compares settings, given as NAME=VALUE. The root of the container is left out of values.
func expect(t *testing.T, cfg Config, root string, want ...string) {
	t.Helper()
	for _, setting := range want {
		name, value, _ := strings.Cut(setting, "=")
		if got, _ := cfg.Settings.Lookup(name); strings.TrimPrefix(got, root) != value {
			t.Errorf("%s is %q, want %q", name, got, value)
		}
	}
}

func TestListenersFollowFromTheAdvertisedOnes(t *testing.T) {
	const advertised, open, closed = "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://h:1", "PLAINTEXT://0.0.0.0:1", "PLAINTEXT://127.0.0.1:9092"
	for _, test := range []struct{ name, variables, files, want, warning string }{
		{"a new node", advertised, "", open, "reachable from other machines"},
		{"an empty variable", advertised + " KAFKA_LISTENERS=", "", open, ""},
		{"a node that began so", advertised, "metadata/meta.properties metadata/" + MarkerName, open, ""},
		{"a node with data", advertised, "metadata/meta.properties", closed, "set KAFKA_LISTENERS=" + open},
		{"a node with logs", advertised, "log/meta.properties", closed, "as before"},
		{"listeners are set", advertised + " FIRN_LISTENERS=PLAINTEXT://[::1]:2", "", "PLAINTEXT://[::1]:2", ""},
		{"firn's own variable", "FIRN_ADVERTISED_LISTENERS=PLAINTEXT://h:1", "", closed, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			for file := range strings.FieldsSeq(test.files) {
				writeFile(t, filepath.Join(dir, file), "")
			}
			cfg := load(t, Sources{DataDir: dir, Environ: strings.Fields(test.variables)})
			expect(t, cfg, "", "listeners="+test.want)
			if !strings.Contains(noticesOf(cfg), test.warning) || cfg.Settings.NeedsMarker() != (test.want == open) {
				t.Errorf("marker: %t; %s", cfg.Settings.NeedsMarker(), noticesOf(cfg))
			}
		})
	}
}

func TestStoresAndPasswordsAreFilesAmongTheSecrets(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"store", "key", "trust"} {
		writeFile(t, root+"/etc/kafka/secrets/"+name, name+"-password\n")
	}
	with := func(more string) (Config, error) {
		return Load(Sources{root: root, Environ: strings.Fields("KAFKA_LISTENERS=SSL://localhost:1 " +
			"KAFKA_SSL_KEYSTORE_FILENAME=k.jks KAFKA_SSL_KEYSTORE_CREDENTIALS=store KAFKA_SSL_KEY_CREDENTIALS=key " +
			"KAFKA_SSL_TRUSTSTORE_FILENAME=t.jks KAFKA_SSL_TRUSTSTORE_CREDENTIALS=trust " + more)})
	}
	cfg, err := with("")
	if err != nil || noticesOf(cfg) != "" {
		t.Fatal(err)
	}
	expect(t, cfg, root, "ssl.keystore.location=/etc/kafka/secrets/k.jks", "ssl.keystore.password=store-password",
		"ssl.key.password=key-password", "ssl.truststore.location=/etc/kafka/secrets/t.jks",
		"ssl.truststore.password=trust-password")
	if cfg, err = with("KAFKA_SSL_KEYSTORE_LOCATION=/own"); err != nil {
		t.Fatal(err)
	}
	expect(t, cfg, root, "ssl.keystore.location=/own", "ssl.key.password=")
	if _, err = with("KAFKA_SSL_KEY_CREDENTIALS=gone"); err == nil || !strings.Contains(err.Error(), "KAFKA_SSL_KEY_CREDENTIALS") {
		t.Errorf("a missing file: %v", err)
	}
}
