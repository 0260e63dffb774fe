package clientconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

func TestTheCALocationMayBeADirectory(t *testing.T) {
	dir, first, second := t.TempDir(), certtest.NewCA("first"), certtest.NewCA("second")
	properties := "security.protocol=SSL\nssl.ca.location=" + dir
	trusts := func(cas ...*certtest.CA) {
		t.Helper()
		want := cas[0].Pool()
		for _, ca := range cas {
			want.AddCert(ca.Certificate)
		}
		if cfg, err := load(t, properties); err != nil || !cfg.TLS.RootCAs.Equal(want) {
			t.Errorf("not exactly %d CAs are trusted: %v", len(cas), err)
		}
	}
	certtest.Write(dir, "README", []byte("our CAs"))
	if _, err := load(t, properties); err == nil || !strings.Contains(err.Error(), "no readable PEM file") {
		t.Errorf("a directory without certificates: %v", err)
	}
	certtest.Write(dir, "first.pem", first.PEM())
	certtest.Write(dir, "second.crt", second.PEM())
	trusts(first, second)
	for name, target := range map[string]string{"0123abcd.0": "second.crt", "4567abcd.0": "removed.crt"} {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	trusts(second)
}
