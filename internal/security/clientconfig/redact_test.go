package clientconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestErrorsOfAFileNameKeysButNoValues(t *testing.T) {
	for _, line := range []string{
		"ssl.truststore.location=ca.pemsasl.password=HIDDEN",
		"ssl.truststore.location=ca.pemsasl.password HIDDEN",
		"ssl.ca.location=/absent/HIDDEN",
		"bootstrap.servers=localhost:1ssl.key.password : HIDDEN",
		`client.id=asasl.jaas.config=Module required password="HIDDEN";`,
	} {
		file := filepath.Join(t.TempDir(), "link.properties")
		if err := os.WriteFile(file, []byte("security.protocol=SSL\n"+line), 0o600); err != nil {
			t.Fatal(err)
		}
		key, _, _ := strings.Cut(line, "=")
		if _, err := LoadFile(file, nil); err == nil || strings.Contains(err.Error(), "HIDDEN") || !strings.Contains(err.Error(), key) {
			t.Errorf("%s: %v", line, err)
		}
	}
}
