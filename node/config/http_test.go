package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestTheStartSaysWhoMayUseHTTP(t *testing.T) {
	const (
		open  = " firn.http.listener=:9644"
		sasl  = " listeners=SASL_PLAINTEXT://127.0.0.1:9092 sasl.enabled.mechanisms=SCRAM-SHA-256"
		mixed = sasl + " listeners=SASL_PLAINTEXT://127.0.0.1:9092,PLAINTEXT://127.0.0.1:9094"
		acls  = " authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:a"
	)
	for _, test := range []struct{ settings, logins, said string }{
		{"", "", ""},
		{open, "", "is reachable from other machines"},
		{sasl + acls, "SASL_PLAINTEXT", ""},
		{sasl + open, "SASL_PLAINTEXT", ""},
		{sasl + acls + open, "SASL_PLAINTEXT", ""},
		{mixed + open, "", "is reachable from other machines"},
		{mixed + acls + open, "", "serves only health and metrics"},
		{sasl + open + " firn.http.security.listener=sasl_plaintext", "SASL_PLAINTEXT", "without TLS"},
		{"firn.http.security.listener=PLAINTEXT", "", "no listener PLAINTEXT with TLS or SASL"},
		{sasl + " firn.http.security.listener=TYPO", "", "no listener TYPO"},
		{"firn.http.metrics.auth=true", "", "nobody could authenticate"},
	} {
		cfg, err := Load(Sources{Set: strings.Fields(test.settings)})
		said, logins := fmt.Sprint(err), ""
		if err == nil {
			said, logins = "", cfg.HTTPLogins()
			for _, notice := range cfg.Settings.Notices() {
				if strings.Contains(notice.Text, "HTTP") {
					said += notice.Text
				}
			}
		}
		if logins != test.logins || !strings.Contains(said, test.said) || (said == "") != (test.said == "") {
			t.Errorf("%s: logins of %q, and %q", test.settings, logins, said)
		}
	}
}
