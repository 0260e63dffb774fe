package config

import (
	"strings"
	"testing"
)

func fromText(lines ...string) Sources {
	return Sources{FileName: "f", File: []byte(strings.Join(lines, "\n"))}
}

func TestAnUnknownNameInAFileIsAWarning(t *testing.T) {
	for _, name := range []string{
		"logs.dir", "num.partition", "security.protocol", "confluent.license.topic.replication.factor",
		"cruise.control.metrics.reporter.ssl.keystore.type", "advertised.listener", "kafka.metrics.ssl.protocol",
	} {
		cfg := load(t, fromText(name+"=x"))
		if said := noticesOf(cfg); !strings.HasPrefix(said, "! f line 1 is ignored: "+name) {
			t.Errorf("%s: %q", name, said)
		}
	}
	if said := noticesOf(load(t, fromText("MIIEvQIBADANBgkq"))); strings.Contains(said, "MIIE") || said == "" {
		t.Errorf("a line of a key: %q", said)
	}
}

func TestASettingThatWouldBeOverriddenIsNotSuggested(t *testing.T) {
	for _, test := range []struct{ typo, other, suggested string }{
		{"logs.dir", "num.partitions=1", "log.dir?"},
		{"logs.dir", "log.dirs=/a", ""},
		{"log.roll.hour", "log.roll.ms=1000", ""},
		{"log.roll.mss", "log.roll.hours=1", "log.roll.ms?"},
	} {
		said := noticesOf(load(t, fromText(test.typo+"=1", test.other)))
		if _, got, _ := strings.Cut(said, "did you mean "); got != test.suggested || !strings.Contains(said, test.typo) {
			t.Errorf("%s with %s: %q", test.typo, test.other, said)
		}
	}
}

func TestATypoThatIsUnsafeToIgnoreStopsTheStart(t *testing.T) {
	for name, meant := range map[string]string{
		"firn.objectstore": "firn.object.store", "firn.something.else.entirely": "", "fern.object.store": "firn.object.store",
		"ssl.client.aut": "ssl.client.auth", "super.user": "super.users", "authorizer.class.nam": "authorizer.class.name",
		"log.retention.hour": "log.retention.hours", "retention.ms": "log.retention.ms",
		"log.flush.interval.message": "log.flush.interval.messages", "min.insync.replica": "min.insync.replicas",
		"listener": "listeners", "inter.broker.listner.name": "inter.broker.listener.name",
		"KAFKA_SSL_CLIENT_AUTH": "ssl.client.auth", "KAFKA_CFG_AUTHORIZER_CLASS_NAME": "authorizer.class.name",
		"listeners.name.a.ssl.client.auth": "listener.name.a.ssl.client.auth",
		"listener.a.ssl.client.auth":       "listener.name.a.ssl.client.auth",
	} {
		if _, err := Load(fromText(name + "=1")); err == nil || !strings.Contains(err.Error(), meant) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAPolicyThatIsNotEnforcedIsAWarning(t *testing.T) {
	for _, name := range []string{
		"create.topic.policy.class.name", "alter.config.policy.class.name", "client.quota.callback.class",
	} {
		cfg := load(t, fromText(name+"=com.example.Guard"))
		if said := noticesOf(cfg); !strings.HasPrefix(said, "! "+name+" (f line 1) is ignored") {
			t.Errorf("%s: %q", name, said)
		}
	}
}

func TestWhatOnlyLetsFewerClientsInDoesNotStopTheStart(t *testing.T) {
	cfg := load(t, withSASL("sasl.enabled.mechanisms=GSSAPI,SCRAM-SHA-512", "sasl.kerberos.service.name=kafka",
		"delegation.token.secret.key=hush", "ssl.trustmanager.algorithm=SunX509"))
	said, offered := noticesOf(cfg), strings.Join(cfg.SASL.Listeners["A"].Mechanisms, ",")
	if offered != "SCRAM-SHA-512" || !strings.Contains(said, "! listener A does not offer GSSAPI") ||
		!strings.Contains(said, "! delegation.token.secret.key") || strings.Contains(said, "hush") {
		t.Errorf("offers %s, and says %s", offered, said)
	}
}

func TestAClusterThatOnlyZooKeeperDefinesDoesNotBegin(t *testing.T) {
	sources := fromText("zookeeper.connection.timeout.ms=1")
	sources.DataDir, sources.Environ = t.TempDir(), []string{"KAFKA_ZOOKEEPER_CONNECT=z:2181"}
	const want = "remove zookeeper.connection.timeout.ms (f line 1), zookeeper.connect (KAFKA_ZOOKEEPER_CONNECT)"
	if _, err := Load(sources); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("a new node: %v", err)
	}
	writeFile(t, sources.DataDir+"/metadata/meta.properties", "")
	load(t, sources)
}
