package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

const bitnamiSASL = "KAFKA_CFG_LISTENERS=CLIENT://:1,INTERNAL://:2,CONTROLLER://:3 KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER " +
	"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT " +
	"KAFKA_CFG_INTER_BROKER_LISTENER_NAME=INTERNAL KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=1@a:3,2@b:3 " +
	"KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512 KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN " +
	"KAFKA_INTER_BROKER_USER=broker KAFKA_INTER_BROKER_PASSWORD=b KAFKA_CONTROLLER_PASSWORD=c "

func TestBitnamisUsersReachOnlyTheirListeners(t *testing.T) {
	root := t.TempDir()
	passwords := writeFile(t, root+"/passwords", `x"\y;z`+"\n")
	cfg := load(t, Sources{root: root, Environ: append(strings.Fields(bitnamiSASL+"KAFKA_CLIENT_USERS=ann,bob"),
		"KAFKA_CLIENT_PASSWORDS_FILE="+passwords)})
	for listener, want := range map[string]string{
		"CLIENT": "[ann bob]", "INTERNAL": "[ann bob broker]", "CONTROLLER": "[controller_user]",
	} {
		if got := slices.Sorted(maps.Keys(cfg.SASL.Listeners[listener].Passwords)); fmt.Sprint(got) != want {
			t.Errorf("%s has the users %v, want %s", listener, got, want)
		}
	}
	if string(cfg.SASL.Listeners["CLIENT"].Passwords["ann"]) != `x"\y` || len(cfg.SASL.FirstUsers) != 5 ||
		cfg.SASL.ToBrokers.User != "broker" || cfg.SASL.ToControllers.User != "controller_user" ||
		strings.Contains(noticesOf(cfg), "is ignored") {
		t.Errorf("%+v: %s", cfg.SASL, noticesOf(cfg))
	}
}

func TestBitnamisDefaultPasswordIsNotUsed(t *testing.T) {
	for more, want := range map[string]string{
		"": "KAFKA_CLIENT_PASSWORDS, ", "KAFKA_CLIENT_USERS=a,b KAFKA_CLIENT_PASSWORDS=x": "one password for each user",
	} {
		_, err := Load(Sources{root: t.TempDir(), Environ: strings.Fields(bitnamiSASL + more)})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", more, err)
		}
	}
}

func TestBitnamisStoresRequireClientCertificates(t *testing.T) {
	root := t.TempDir()
	const certs = "/opt/bitnami/kafka/config/certs/kafka."
	writeFile(t, root+certs+"keystore.jks", "")
	writeFile(t, root+certs+"truststore.jks", "")
	cfg := load(t, Sources{root: root, Environ: strings.Fields("KAFKA_CFG_LISTENERS=SSL://:1,B://:2 " +
		"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=SSL:SSL,B:SSL KAFKA_CERTIFICATE_PASSWORD=p KAFKA_TLS_B_CLIENT_AUTH=none " +
		"KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH=requested KAFKA_CFG_LISTENER_NAME_SASL_SSL_PROTOCOL=TLSv1.2")})
	expect(t, cfg, root, "ssl.client.auth=required", "listener.name.b.ssl.client.auth=none", "ssl.keystore.password=p",
		"ssl.keystore.location="+certs+"keystore.jks", "ssl.truststore.location="+certs+"truststore.jks",
		"listener.name.sasl_ssl.ssl.client.auth=requested", "listener.name.sasl.ssl.protocol=TLSv1.2")
}

func TestBitnamisClientAuthenticationIsNeverIgnoredSilently(t *testing.T) {
	root := t.TempDir()
	sources := fromText("listeners=SSL://:1", "ssl.keystore.location=k", "ssl.truststore.location=t")
	sources.root, sources.Environ = root, []string{"KAFKA_TLS_CLIENT_AUTH=required", "KAFKA_TLS_B_CLIENT_AUTH=required"}
	cfg := load(t, sources)
	expect(t, cfg, root, "ssl.client.auth=required")
	if said := noticesOf(cfg); !strings.Contains(said, "KAFKA_TLS_B_CLIENT_AUTH") {
		t.Errorf("a variable for no listener: %q", said)
	}
}

func TestBitnamisJAASFileGoesWithItsPropertiesFile(t *testing.T) {
	root := t.TempDir()
	const dir = "/bitnami/kafka/config/"
	writeFile(t, root+dir+"server.properties", "listeners=SASL_PLAINTEXT://:1\nsasl.enabled.mechanisms=PLAIN")
	writeFile(t, root+dir+"kafka_jaas.conf", "KafkaServer { "+plainModule+`user_a="p"; };`)
	cfg := load(t, Sources{root: root, Environ: []string{"FIRN_IN_IMAGE=true", "FIRN_DATA_DIR=" + root + imageDataDir}})
	if users := cfg.SASL.Listeners["SASL_PLAINTEXT"].Passwords; len(users) != 1 {
		t.Errorf("%d users", len(users))
	}
}
