//go:build integration

package process

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

// makeStores leaves NAME.store with the subject CN=NAME for each kind of key store, and its certificate in NAME.crt.
const makeStores = `set -e
certify() { openssl req -x509 -key $1.key -passin pass:hush-hush -subj /CN=$1 -addext subjectAltName=IP:127.0.0.1 -out $1.crt; }
ec() { openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 "$@"; }
openssl genrsa -traditional -out rsa.key 2048
ec -aes-256-cbc -pass pass:hush-hush -out encrypted.key
for n in rsa encrypted; do certify $n; cat $n.key $n.crt >$n.store; done
for n in pkcs12 jks; do
	ec -out $n.key; certify $n
	openssl pkcs12 -export -inkey $n.key -in $n.crt -passout pass:hush-hush -out $n.p12
done
mv pkcs12.p12 pkcs12.store
keytool -importkeystore -srckeystore jks.p12 -srcstorepass hush-hush -destkeystore jks.store -deststoretype JKS -deststorepass hush-hush
keytool -importcert -noprompt -file clients.pem -keystore trusted -storetype PKCS12 -storepass hush-hush
`

func TestStoresOfOpenSSLAndKeytoolServeAfterSIGHUP(t *testing.T) {
	for _, program := range []string{"openssl", "keytool"} {
		if _, err := exec.LookPath(program); err != nil {
			Missing(t, program, err)
		}
	}
	dir, clients := t.TempDir(), certtest.NewCA("clients")
	certtest.Write(dir, "clients.pem", clients.PEM())
	script := exec.Command("sh", "-c", makeStores)
	script.Dir = dir
	if output, err := script.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	read := func(name string) []byte {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	password := certtest.Write(dir, "password", []byte("hush-hush\n"))
	node := Serve(t, Options{Set: []string{
		"listeners=SSL://127.0.0.1:0", "ssl.client.auth=required",
		"ssl.keystore.location=" + certtest.Write(dir, "current", read("rsa.store")), "ssl.keystore.password.file=" + password,
		"ssl.truststore.location=" + filepath.Join(dir, "trusted"), "ssl.truststore.password.file=" + password,
	}})
	for i, kind := range []string{"rsa", "encrypted", "pkcs12", "jks"} {
		certtest.Write(dir, "current", read(kind+".store"))
		if err := node.running.cmd.Process.Signal([]os.Signal{syscall.SIGHUP, syscall.SIGUSR1}[i%2]); err != nil {
			t.Fatal(err)
		}
		node.AwaitLog("CN=" + kind)
		config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{clients.Issue("c").TLS()}}
		config.RootCAs.AppendCertsFromPEM(read(kind + ".crt"))
		if err := node.Client(kgo.DialTLSConfig(config)).Ping(t.Context()); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
	node.Stop()
	if log := node.Log(); strings.Contains(log, "hush-hush") || strings.Count(log, "reloading key stores") < 3 {
		t.Error("the log has the password, or nothing of the signal")
	}
}
