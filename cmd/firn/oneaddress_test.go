package main

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestAListenerOfAnotherClusterIsNotTakenForTheOneThatIsMeant(t *testing.T) {
	own, other := startNode(t)
	expect(t, 0, "cluster health -b "+own, "The cluster is healthy (1 of 1 broker")
	broker, _ := startNode(t, "firn.http.advertised.listener="+other)
	expect(t, cli.ExitFailed, "tier gc --now -b "+broker, "belongs to a different cluster")
	expect(t, 0, "tier pins -b "+broker+" --http "+other)
	broker, _ = startNode(t, "firn.http.advertised.listener="+closedPort(t))
	expect(t, cli.ExitFailed, "tier pins -b "+broker, "which a broker advertises", "firn.http.advertised.listener")
}

func TestAPasswordDoesNotGoToAnAddressThatNobodyVouchesFor(t *testing.T) {
	listener := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, sent := r.Header["Authorization"]; sent {
			t.Error("the password has come")
		}
		http.Error(w, `{"error":"this needs a login"}`, http.StatusUnauthorized)
	}))
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Listener.Addr().String())
	broker, _ := startNode(t, "listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";`,
		"firn.http.advertised.listener=:"+port)
	for name, value := range map[string]string{
		"SECURITY_PROTOCOL": "SASL_PLAINTEXT", "SASL_MECHANISM": "PLAIN", "SASL_USERNAME": "a", "SASL_PASSWORD": "b",
	} {
		t.Setenv("FIRN_CLIENT_"+name, value)
	}
	expect(t, cli.ExitDenied, "tier pins -b "+broker, "use --http "+listener.URL)
}
