package clientconfig

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"unicode/utf16"

	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

func load(t *testing.T, text string, environ ...string) (*Config, error) {
	return Load(certtest.Write(t.TempDir(), "client.properties", []byte(text)), environ)
}

func TestPropertiesAreReadAsPeopleSaveThem(t *testing.T) {
	const java = "security.protocol = SASL_PLAINTEXT \r\n# ours\r\nacks=all\r\nsasl.mechanism: PLAIN\r\n" +
		"bootstrap.servers=SASL_PLAINTEXT://a:1, b:2,\r\n" +
		"sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\\r\n" +
		"  username='alice' \\\r\n  password=\"café=#1\";"
	const kcat = "metadata.broker.list=a:1,b:2\nsecurity.protocol=sasl_plaintext\nsasl.mechanisms=PLAIN\nsasl.username=alice\n"
	wide := []byte("\xff\xfe")
	for _, unit := range utf16.Encode([]rune(java)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	for name, test := range map[string][]string{
		"Java's":               {java},
		"a byte order mark":    {"\ufeff" + java},
		"UTF-16":               {string(wide)},
		"Latin-1":              {strings.ReplaceAll(java, "é", "\xe9")},
		"librdkafka's":         {kcat + "sasl.password=café=#1"},
		"the environment wins": {kcat + "sasl.password=old", "FIRN_CLIENT_SASL_PASSWORD=café=#1", "FIRN_SASL_USERNAME=node"},
		"a provider": {kcat + "sasl.password=${env:WORD}\nconfig.providers=env\n" +
			"config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider", "WORD=café=#1"},
	} {
		cfg, err := load(t, test[0], test[1:]...)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		header, _ := cfg.Login.Authorization(t.Context())
		if header != "Basic "+base64.StdEncoding.EncodeToString([]byte("alice:café=#1")) || cfg.Brokers != "a:1,b:2" || cfg.TLS != nil {
			t.Errorf("%s: %+v, %s", name, cfg, header)
		}
	}
}

func TestWrongPropertiesSayWhatToDoAndShowNoSecret(t *testing.T) {
	const sasl = "security.protocol=SASL_SSL\nsasl.mechanism="
	for text, want := range map[string]string{
		"sasl.password=hush":      "without security.protocol",
		`security.protocol="SSL"`: "without quotes",
		sasl + "GSSAPI":           "set it to PLAIN, SCRAM",
		sasl + "PLAIN":            "requires a user name and a password",
		sasl + "OAUTHBEARER":      "file:PATH",
		sasl + "OAUTHBEARER\n" + endpointProperty + "=https://127.0.0.1": clientIDProperty,
		sasl + "PLAIN\nsasl.jaas.config=M required password=\"hush":      "sasl.jaas.config",
		"security.protocol=SSL\nssl.ca.location=/dev/null":               "is empty",
		"security.protocol=SSL\nssl.crl.location=list":                   "does not check certificate revocation lists",
		"security.protocol=SSL\nssl.ca.location=missing":                 "ssl.ca.location: open missing",
		"security.protocol=SSL\nssl.truststore.location=missing":         "ssl.truststore.location",
	} {
		if _, err := load(t, text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestTokensComeFromTheIssuerAndAreKept(t *testing.T) {
	var issued atomic.Int32
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		switch grant := r.FormValue("grant_type"); {
		case grant == "client_credentials" && id == "app" && secret == "hush" && r.FormValue("scope") == "kafka":
			fmt.Fprintf(w, `{"access_token":"t%d","expires_in":"3600"}`, issued.Add(1))
		case strings.HasSuffix(grant, "jwt-bearer") && r.FormValue("assertion") == "signed":
			fmt.Fprintf(w, `{"access_token":"t%d"}`, issued.Add(1))
		default:
			http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
		}
	}))
	defer issuer.Close()
	dir := t.TempDir()
	ca := certtest.Write(dir, "ca", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}))
	file := certtest.Write(dir, "token", []byte("\ufeffsigned\r\n"))
	start := fmt.Sprintf("security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\n%s=%s\n"+
		"sasl.jaas.config=M required ssl.truststore.location=%q", endpointProperty, issuer.URL, ca)
	for rest, second := range map[string]string{
		` clientId="app" clientSecret="hush" scope="kafka";`:                                                   "Bearer t1",
		";\nsasl.oauthbearer.client.id=app\nsasl.oauthbearer.client.secret=hush\nsasl.oauthbearer.scope=kafka": "Bearer t1",
		";\n" + assertionProperty + "=" + file:                                                                 "Bearer t2",
		";\n" + endpointProperty + "=file://" + file:                                                           "Bearer signed",
		` clientId="app" clientSecret="wrong";`:                                                                "invalid_client",
	} {
		issued.Store(0)
		cfg, err := load(t, start+rest)
		if err != nil {
			t.Fatal(err)
		}
		cfg.Login.Authorization(t.Context())
		got, err := cfg.Login.Authorization(t.Context())
		if got != second && !(errors.Is(err, ErrNoToken) && strings.Contains(err.Error(), second)) {
			t.Errorf("%q: %q, %v; want %q", rest, got, err, second)
		}
	}
}
