//go:build integration

package process

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

func TestSettingTheKeyStoreLocationAgainReloadsItBeforeTheResponse(t *testing.T) {
	dir, ca := t.TempDir(), certtest.NewCA("ca")
	issue := func(name string) []byte { return ca.Issue(name, "127.0.0.1").PEM() }
	location := certtest.Write(dir, "node.pem", issue("first"))
	node := Serve(t, Options{Set: []string{"listeners=SSL://127.0.0.1:0", "ssl.keystore.location=" + location}})
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca.PEM())
	admin := kadm.NewClient(node.Client(kgo.DialTLSConfig(config)))
	for _, step := range []struct {
		prefix, served string
		file           []byte
		err            error
	}{
		{"listener.name.ssl.", "second", issue("second"), nil},
		{"listener.name.ssl.", "second", []byte("corrupt"), kerr.InvalidConfig},
		{"", "third", issue("third"), nil},
	} {
		certtest.Write(dir, "node.pem", step.file)
		change := []kadm.AlterConfig{{Name: step.prefix + "ssl.keystore.location", Value: &location}}
		if got, err := admin.AlterBrokerConfigs(t.Context(), change, 1); err != nil || !errors.Is(got[0].Err, step.err) {
			t.Fatalf("got %+v and %v, want %v", got, err, step.err)
		}
		checking := config.Clone()
		checking.VerifyConnection = func(state tls.ConnectionState) error {
			if name := state.PeerCertificates[0].Subject.CommonName; name != step.served {
				return errors.New("got the certificate " + name)
			}
			return nil
		}
		if err := node.Client(kgo.DialTLSConfig(checking)).Ping(t.Context()); err != nil {
			t.Errorf("want the certificate %s: %v", step.served, err)
		}
	}
}
