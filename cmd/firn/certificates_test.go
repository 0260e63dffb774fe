package main

import (
	"bytes"
	"context"
	"strings"
	"testing"

	node "github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/keystore/certtest"
)

// startWithKeyStore runs a node with TLS on both listeners, and returns their addresses under the name localhost.
func startWithKeyStore(t *testing.T, keyStore []byte) (broker, http string) {
	cfg, err := node.LoadConfig(node.Sources{DataDir: "data", Set: []string{
		"listeners=SSL://localhost:0", "firn.http.listener=localhost:0", "firn.http.security.listener=ssl",
		"ssl.keystore.location=" + certtest.Write(".", "node.pem", keyStore),
	}})
	if err != nil {
		t.Fatal(err)
	}
	running, err := node.Start(t.Context(), cfg, node.Dependencies{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := running.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	byName := strings.NewReplacer("127.0.0.1", "localhost").Replace
	return byName(running.Addrs()[0]), byName(running.HTTPAddr())
}

func TestF168ANodeMaySendACAWithANegativeSerialNumber(t *testing.T) {
	t.Chdir(t.TempDir())
	ca := certtest.NewCA("ca")
	own := ca.Issue("node", "localhost", "127.0.0.1")
	const beforeSerial = "\xa0\x03\x02\x01\x02\x02" // the version, and the tag; the length follows
	ca.Certificate.Raw[bytes.Index(ca.Certificate.Raw, []byte(beforeSerial))+len(beforeSerial)+1] = 0x80
	broker, _ := startWithKeyStore(t, append(own.PEM(), ca.PEM()...))
	writeFile("client", "security.protocol=SSL", "ssl.enabled.protocols=TLSv1.3,TLSv1",
		"ssl.ca.location="+certtest.Write(".", "ca.pem", ca.PEM()))
	expect(t, 0, "topic list --command-config client -b "+broker, "TLSv1 is ignored")
}
