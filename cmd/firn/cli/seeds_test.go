package cli

import (
	"context"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
)

// failDial fails in the way that the address names.
func failDial(ctx context.Context, network, address string) (net.Conn, error) {
	switch address {
	case "refuses:9092":
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
	case "closes:9092":
		return nil, io.EOF
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestConnectExplainsWhyNoBootstrapBrokerResponds(t *testing.T) {
	t.Setenv("FIRN_PROFILE_DIR", t.TempDir())
	for _, test := range []struct {
		brokers, want string
		after         time.Duration
	}{
		{"refuses,refuses,refuses", "connection refused", 0},
		{"closes,refuses", "if it requires TLS", 0},
		{"drops,closes,drops", "if it requires TLS", pingTimeout},
		{"drops,drops,drops", "responded in time", pingTimeout},
	} {
		t.Run(test.brokers, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				flag := AddBrokerFlag(&cobra.Command{Use: "firn"})
				flag.Addresses = strings.Split(test.brokers, ",")
				began := time.Now()
				_, err := flag.Connect(WithDial(t.Context(), failDial))
				if took := time.Since(began); err == nil || !strings.Contains(err.Error(), test.want) || took != test.after {
					t.Errorf("error %v after %v, want %q after %v", err, took, test.want, test.after)
				}
			})
		})
	}
}
