package clientconfig

import (
	"testing"

	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

func TestTheLoginMayComeFromAJAASFile(t *testing.T) {
	const module, plain = "org.apache.kafka.common.security.plain.PlainLoginModule required ",
		"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
	options := "KAFKA_OPTS=-Djava.security.auth.login.config=" + certtest.Write(t.TempDir(), "jaas.conf", []byte(
		"KafkaServer { "+module+`username="node" password="a"; }; KafkaClient { `+module+`username="alice" password="b"; };`))
	for text, want := range map[string]string{plain: "alice", plain + "sasl.username=bob\nsasl.password=c": "bob"} {
		if cfg, err := load(t, text, options); err != nil || cfg.Login.User != want {
			t.Errorf("%+v, %v; want the user %s", cfg, err, want)
		}
	}
}
