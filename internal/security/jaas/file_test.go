package jaas

import (
	"strings"
	"testing"
)

func TestAFileHasSectionsOfSeveralModules(t *testing.T) {
	file, err := parseFile(`/* brokers */ KafkaServer{
		a.ScramLoginModule required username="s" password="};"; // the first
		a.PlainLoginModule required username=p user_x="y";};
		Client { };`)
	if err != nil {
		t.Fatal(err)
	}
	server := file["KafkaServer"]
	if For(server, "SCRAM-SHA-512").Options["password"] != "};" || For(server, "PLAIN").Options["user_x"] != "y" ||
		For(server, "OAUTHBEARER").Module != "" || For(server[1:], "SCRAM-SHA-256").Options["username"] != "p" {
		t.Errorf("%+v", file)
	}
	for _, bad := range []string{"A {\nM required password=\"hush\"\n};", "A {\n\nM required hush;};", "A {};\n\nA {};", "A {\n\n}", "A {\n\n{"} {
		if _, err := parseFile(bad); err == nil || !strings.Contains(err.Error(), "line 3") || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestFileIn(t *testing.T) {
	for value, want := range map[string]string{"/a": "/a", "=/a": "/a", "file:///a": "/a", `"/a" -Dx=y`: "/a"} {
		if got := FileIn([]string{"KAFKA_OPTS=-Xss1m -Djava.security.auth.login.config=" + value}); got != want {
			t.Errorf("%s: %q", value, got)
		}
	}
}
