package cli

import (
	"crypto/tls"
	"testing"

	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/security/clientconfig"
)

func TestALoginGoesToAFoundListenerOnlyWithTLSOnBothWays(t *testing.T) {
	for _, kafka := range []*tls.Config{nil, {}} {
		for _, secured := range []bool{false, true} {
			found := foundListener{Place: httpaddr.Place{Address: "127.0.0.1:1", TLS: secured, ServerName: "node"}}
			client := found.client(&clientconfig.Config{TLS: kafka})
			both := kafka != nil && secured
			if client.Anonymous == both || both && (client.TLS.ServerName != "node" || kafka.ServerName != "") {
				t.Errorf("TLS to the broker %t, to the listener %t: %+v", kafka != nil, secured, client)
			}
		}
	}
}
