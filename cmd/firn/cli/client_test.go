package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestBrokerAddresses(t *testing.T) {
	for _, test := range []struct {
		name         string
		flags        []string
		firn, kafka  string
		want, failed string
	}{
		{name: "nothing said means this machine", want: "127.0.0.1:9092"},
		{name: "the flag wins over the environment", flags: []string{"a:1"}, firn: "b:2", want: "a:1"},
		{name: "firn's variable wins over Kafka's", firn: "b:2,c:3", kafka: "d:4", want: "b:2 c:3"},
		{name: "Kafka's variable counts", kafka: "d:4", want: "d:4"},
		{name: "a missing port is Kafka's", flags: []string{"host", "other:1"}, want: "host:9092 other:1"},
		{name: "an address of IPv6", flags: []string{"[::1]:9", "::1", "[::2]"}, want: "[::1]:9 [::1]:9092 [::2]:9092"},
		{name: "a port alone is this machine's", flags: []string{":9093"}, want: "127.0.0.1:9093"},
		{name: "an address of IPv6 whose end is no port", flags: []string{"2001:db8::1", "fe80::1:2", "[::1:9092]"},
			want: "[2001:db8::1]:9092 [fe80::1:2]:9092 [::1:9092]:9092"},
		{name: "an address of IPv6 that may have a port", flags: []string{"::1:9092"}, failed: "is ambiguous"},
		{name: "too many colons", flags: []string{"a:1:2"}, failed: "is not an address"},
		{name: "an empty address", flags: []string{""}, failed: "empty broker address"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Setenv("FIRN_BROKERS", test.firn)
			t.Setenv("KAFKA_BROKERS", test.kafka)
			seeds, err := (&BrokerFlag{command: &cobra.Command{Use: "firn"}, Addresses: test.flags}).Seeds()
			if test.failed != "" {
				if err == nil || !strings.Contains(err.Error(), test.failed) {
					t.Fatalf("seeds %v, error %v, want %q", seeds, err, test.failed)
				}
				return
			}
			if got := strings.Join(seeds, " "); err != nil || got != test.want {
				t.Errorf("seeds %q, error %v, want %q", got, err, test.want)
			}
		})
	}
}
