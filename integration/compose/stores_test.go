//go:build integration && linux

package compose

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/process"
)

// storePassword opens all stores of the test.
const storePassword = "store-secret"

// makeStores has openssl and keytool make a CA, a key for all nodes and one for the client. It returns the files' content.
func makeStores(t *testing.T, hosts []string) map[string]string {
	t.Helper()
	const newKey = "openssl req -x509 -newkey rsa:2048 -nodes -days 2 "
	const signed = " -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE"
	const keytool = "keytool -J-XX:TieredStopAtLevel=1 -noprompt "
	dir := t.TempDir()
	for _, line := range []string{
		newKey + "-subj /CN=ca -keyout ca.key -out ca.pem",
		newKey + "-subj /CN=node -keyout node.key -out node.pem" + signed +
			" -addext subjectAltName=DNS:localhost,DNS:" + strings.Join(hosts, ",DNS:"),
		newKey + "-subj /CN=alice -keyout alice.key -out alice.pem" + signed,
		"openssl pkcs12 -export -in node.pem -inkey node.key -certfile ca.pem -out node.p12 -passout pass:" + storePassword,
		keytool + "-importkeystore -srckeystore node.p12 -destkeystore node.jks -deststoretype JKS -srcstorepass " +
			storePassword + " -deststorepass " + storePassword,
		keytool + "-importcert -file ca.pem -keystore ca.jks -storetype JKS -storepass " + storePassword,
		keytool + "-importcert -file ca.pem -keystore ca.p12 -storetype PKCS12 -storepass " + storePassword,
	} {
		words := strings.Fields(line)
		process.Command{Path: words[0], Args: words[1:], Dir: dir}.Output(t)
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	stores := map[string]string{}
	for _, file := range files {
		stores[file.Name()] = string(readFile(t, filepath.Join(dir, file.Name())))
	}
	return stores
}
