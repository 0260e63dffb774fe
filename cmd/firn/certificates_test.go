package main

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	node "github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

// startWithKeyStore runs a node with TLS on both listeners, and returns their addresses under the name localhost.
func startWithKeyStore(t *testing.T, keyStore []byte) (broker, http string) {
	dir := t.TempDir()
	broker = fmt.Sprint("localhost:", freeRange(t, 1))
	running := runNode(t, node.Sources{DataDir: filepath.Join(dir, "data"), Set: []string{
		"listeners=SSL://" + broker, "advertised.listeners=SSL://" + broker,
		"firn.http.listener=localhost:0", "firn.http.security.listener=ssl",
		"ssl.keystore.location=" + certtest.Write(dir, "node.pem", keyStore),
	}})
	return broker, strings.Replace(running.HTTPAddr(), "127.0.0.1", "localhost", 1)
}

func TestANodeMaySendACAWithANegativeSerialNumber(t *testing.T) {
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

func TestCommandsAcceptACommonName(t *testing.T) {
	t.Chdir(t.TempDir())
	ca := certtest.NewCA("ca")
	writeFile("client", "security.protocol=SSL", "ssl.ca.location="+certtest.Write(".", "ca.pem", ca.PEM()))
	broker, http := startWithKeyStore(t, ca.Issue("localhost").PEM())
	expect(t, 0, "topic list --command-config client -b "+broker)
	expect(t, 0, "healthcheck --command-config client --http https://"+http)

	broker, _ = startWithKeyStore(t, ca.Issue("127.0.0.1").PEM())
	expect(t, cli.ExitFailed, "topic list --command-config client -b "+strings.Replace(broker, "localhost", "127.0.0.1", 1),
		"subject alternative names")
}
