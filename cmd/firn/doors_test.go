package main

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

const adminByPlain = `plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="word";`

// expectPage requests a URL without TLS. A word that starts with ! must be absent.
func expectPage(t *testing.T, method, url string, status int, words ...string) {
	t.Helper()
	request, _ := http.NewRequestWithContext(t.Context(), method, "http://"+url, http.NoBody)
	request.Close = true
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	for _, word := range append(words, "") {
		word, absent := strings.CutPrefix(word, "!")
		if response.StatusCode != status || strings.Contains(string(body), word) == absent {
			t.Errorf("%s %s: %d, want %d, and %q (absent: %t) in %.300s", method, url, response.StatusCode, status, word, absent, body)
		}
	}
}

func TestHTTPNeedsALoginIfEveryKafkaListenerDoes(t *testing.T) {
	t.Chdir(t.TempDir())
	writeKeys()
	password := []string{"sasl.mechanism=PLAIN", "sasl.username=admin", "sasl.password=word"}
	for protocol, properties := range map[string][]string{
		"SASL_PLAINTEXT": password,
		"SASL_SSL":       append([]string{"ssl.ca.location=ca.pem"}, password...),
		"SSL":            {"ssl.ca.location=ca.pem", "ssl.certificate.location=admin.crt", "ssl.key.location=admin.key"},
	} {
		broker, web := startNode(t, "listeners="+protocol+"://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
			"listener.name."+strings.ToLower(protocol)+"."+adminByPlain, "ssl.keystore.location=node.pem",
			"ssl.truststore.location=ca.pem", "ssl.client.auth=required", "firn.http.write=true",
			"offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0")
		writeFile("admin", append(properties, "bootstrap.servers="+broker, "security.protocol="+protocol)...)
		writeFile("rows", "salary")
		const login = " --command-config admin"
		expect(t, 0, "topic create payroll"+login)
		expect(t, 0, "produce payroll -i rows"+login)
		expect(t, 0, "consume payroll -n 1 --group bonus"+login, "salary")
		for _, path := range []string{"/api/v1/messages/payroll?start=oldest", "/api/v1/topics", "/iceberg/v1/namespaces"} {
			expectPage(t, "GET", web+path, http.StatusUnauthorized)
		}
		expectPage(t, "DELETE", web+"/api/v1/topics/payroll?confirm=payroll", http.StatusUnauthorized)
		expectPage(t, "GET", web+"/readyz", http.StatusOK)
		expectPage(t, "GET", web+"/metrics", http.StatusOK, "!payroll", "!bonus", `messagesin_total{topic="*"}`,
			`kafka_consumergroup_lag_sum{consumergroup="*",topic="*"} 0`)
		if protocol != "SSL" {
			expectPage(t, "GET", "admin:word@"+web+"/metrics", http.StatusOK, `"payroll"`, `"bonus"`, `!"*"`)
		}
		expect(t, 0, "healthcheck --http "+web)
		expect(t, 0, "tier gc --now"+login)
		expect(t, 0, "tier pins --http "+web+login)
		expect(t, cli.ExitDenied, "tier pins --http "+web)
	}
}

func TestAHealthCheckNeedsNoCertificateForTheLoopbackAddress(t *testing.T) {
	t.Chdir(t.TempDir())
	ca := certtest.NewCA("ca")
	certtest.Write(".", "ca.pem", ca.PEM())
	certtest.Write(".", "node.pem", ca.Issue("node", "localhost").PEM())
	_, web := startNode(t, "listeners=SASL_SSL://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_ssl."+adminByPlain, "ssl.keystore.location=node.pem")
	writeFile("admin", "security.protocol=SASL_SSL", "ssl.ca.location=ca.pem", "sasl.mechanism=PLAIN",
		"sasl.username=admin", "sasl.password=word")
	expect(t, 0, "healthcheck --command-config admin --http "+web, "ready")
	expect(t, cli.ExitFailed, "healthcheck --command-config admin --http https://"+web, "certificate")
	expect(t, cli.ExitFailed, "tier pins --command-config admin --http "+web, "certificate")
}

func TestAnExplicitSettingOpensTheMetrics(t *testing.T) {
	_, web := startNode(t, "listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext."+adminByPlain, "firn.http.metrics.auth=false")
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://admin:word@"+web+"/api/v1/topics",
		strings.NewReader(`{"name":"payroll"}`))
	request.Close = true
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	expectPage(t, "GET", web+"/metrics", http.StatusOK, `"payroll"`)
	expectPage(t, "GET", web+"/api/v1/topics", http.StatusUnauthorized)
}

// Behind a tunnel, the loopback port that a broker advertises is on another machine than the command.
func TestAPasswordDoesNotFollowATunnelToALocalPort(t *testing.T) {
	tunnel, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer tunnel.Close()
	broker, web := startNode(t, "listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext."+adminByPlain, "advertised.listeners=SASL_PLAINTEXT://"+tunnel.Addr().String())
	go func() {
		for near, err := tunnel.Accept(); err == nil; near, err = tunnel.Accept() {
			if far, err := new(net.Dialer).DialContext(t.Context(), "tcp", broker); err == nil {
				go func() { io.Copy(far, near); far.Close() }()
				go func() { io.Copy(near, far); near.Close() }()
			}
		}
	}()
	t.Chdir(t.TempDir())
	writeFile("admin", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=admin", "sasl.password=word")
	expect(t, cli.ExitDenied, "tier pins --command-config admin -b "+tunnel.Addr().String(), "use --http http://"+web)
}
