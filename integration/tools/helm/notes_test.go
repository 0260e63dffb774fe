package helm

import (
	"strings"
	"testing"
)

func TestTheNotesPrintAStatusCommandThatTheListenerAccepts(t *testing.T) {
	const (
		protocols = `settings.listener\.security\.protocol\.map=BROKERS:SSL\,CLIENTS:`
		keys      = ",extraVolumeMounts[0].name=keys,extraVolumeMounts[0].mountPath=/etc/firn/keys"
	)
	for _, c := range []struct {
		values, command string
		open            bool
	}{
		{"replicas=3", "cluster status\n", true},
		{protocols + "PLAINTEXT" + keys, "cluster status\n", true},
		{protocols + "SASL_SSL" + keys, "cluster status --command-config /etc/firn/keys/admin.properties\n", false},
		{protocols + "SASL_PLAINTEXT", "cluster status --command-config /dev/stdin <admin.properties\n", false},
	} {
		output, err := helm(t, "install", "firn", chart, "--dry-run=client", "--set=image.repository=firn,"+c.values)
		if err != nil {
			t.Fatal(err)
		}
		_, notes, _ := strings.Cut(string(output), "\nNOTES:")
		if !strings.Contains(notes, c.command) || strings.Contains(notes, "no authentication") != c.open {
			t.Errorf("%s: want %q, and a warning: %t, in%s", c.values, c.command, c.open, notes)
		}
	}
}
