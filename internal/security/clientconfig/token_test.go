package clientconfig

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

func TestAnAssertionAuthenticatesTheClient(t *testing.T) {
	const (
		asClient = "client_assertion=signed&client_assertion_type=urn%3Aietf%3Aparams%3Aoauth%3Aclient-assertion-type%3A" +
			"jwt-bearer&client_id=a%2Fb&grant_type=client_credentials&scope=kafka"
		asGrant = "assertion=signed&grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&scope=kafka"
		class   = "sasl.oauthbearer.jwt.retriever.class=org.apache.kafka.common.security.oauthbearer."
	)
	file := certtest.Write(t.TempDir(), "assertion", []byte("signed\n"))
	for _, test := range []struct {
		name, more string
		statuses   []int
		want       []string
	}{
		{"by default", "", []int{200}, []string{asClient}},
		{"a secret is not sent", clientSecretProperty + "=hush\nsasl.oauthbearer.header.urlencode=true", []int{200}, []string{asClient}},
		{"Java asks for the grant", class + "JwtBearerJwtRetriever", []int{200}, []string{asGrant}},
		{"librdkafka asks for it", "sasl.oauthbearer.grant.type=urn:ietf:params:oauth:grant-type:jwt-bearer", []int{400}, []string{asGrant}},
		{"the issuer rejects the first", "", []int{401, 200}, []string{asClient, asGrant}},
		{"the issuer rejects both", "", []int{400, 400}, []string{asClient, asGrant}},
		{"an outage is no rejection", "", []int{503}, []string{asClient}},
	} {
		var got []string
		issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			got = append(got, r.Header.Get("Authorization")+string(body))
			w.WriteHeader(test.statuses[min(len(got), len(test.statuses))-1])
			fmt.Fprint(w, `{"access_token":"t"}`)
		}))
		cfg, err := load(t, fmt.Sprintf("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n%s=%s\n%s=%s\n"+
			"%s=a/b\nsasl.oauthbearer.scope=kafka\n%s", endpointProperty, issuer.URL, assertionProperty, file, clientIDProperty, test.more))
		if err != nil {
			t.Fatal(err)
		}
		_, err = cfg.Login.Authorization(t.Context())
		issuer.Close()
		if !slices.Equal(got, test.want) || (err == nil) != slices.Contains(test.statuses, 200) {
			t.Errorf("%s: %v after the requests %q", test.name, err, got)
		}
	}
}

func TestAnIssuerMayHaveOnlyACommonName(t *testing.T) {
	ca := certtest.NewCA("ca")
	trusted := certtest.Write(t.TempDir(), "ca.pem", ca.PEM())
	for name, accepted := range map[string]bool{"localhost": true, "other": false} {
		issuer := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, `{"access_token":"t"}`)
		}))
		issuer.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue(name).TLS()}}
		issuer.StartTLS()
		endpoint := strings.Replace(issuer.URL, "127.0.0.1", "localhost", 1)
		source, err := newTokenSource(clientProperties{endpointProperty: endpoint},
			clientProperties{"clientId": "a", "clientSecret": "b", "ssl.truststore.location": trusted})
		if err != nil {
			t.Fatal(err)
		}
		_, err = source.token(t.Context())
		issuer.Close()
		if (err == nil) != accepted {
			t.Errorf("with the common name %s: %v", name, err)
		}
	}
}
