package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestAJAASFileGivesTheLogins(t *testing.T) {
	const all, own = "KafkaServer { " + plainModule + `username="n" password="p" user_a="all"; };`,
		"a.KafkaServer { " + plainModule + `username="n" password="p" user_a="own"; };`
	for _, test := range []struct{ file, setting, password, rejection string }{
		{file: all, password: "all"},
		{file: all + own, password: "own"},
		{file: all, setting: plainModule + `username="n" password="p" user_a="setting";`, password: "setting"},
		{file: "broken", setting: plainModule + `username="n" password="p" user_a="setting";`, password: "setting"},
		{file: "broken", rejection: "is expected in line 1"},
		{file: "KafkaClient { " + plainModule + `user_a="x"; };`, rejection: "has no users"},
		{file: "KafkaServer { com.example.Guard required; " + plainModule + `user_a="x"; };`, rejection: "does not load Java classes"},
	} {
		sources := withSASL("sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
			"sasl.jaas.config="+test.setting)
		file := writeFile(t, filepath.Join(t.TempDir(), "jaas.conf"), test.file)
		sources.Environ = []string{"KAFKA_OPTS=-Djava.security.auth.login.config=" + file}
		cfg, err := Load(sources)
		if test.rejection != "" {
			if err == nil || !strings.Contains(err.Error(), test.rejection) {
				t.Errorf("%+v: %v", test, err)
			}
		} else if err != nil || string(cfg.SASL.Listeners["A"].Passwords["a"]) != test.password || cfg.SASL.ToBrokers.User != "n" {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestAForeignLoginModuleDoesNotStopASingleNodeWithSCRAM(t *testing.T) {
	sources := withSASL("sasl.enabled.mechanisms=SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512")
	file := writeFile(t, filepath.Join(t.TempDir(), "jaas.conf"), "KafkaServer { com.example.Own required; };")
	sources.Environ = []string{"KAFKA_OPTS=-Djava.security.auth.login.config=" + file}
	if cfg := load(t, sources); cfg.SASL.ToBrokers != nil {
		t.Errorf("it logs in as %s", cfg.SASL.ToBrokers.User)
	}
}
