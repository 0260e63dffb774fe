//go:build integration && linux

package tables

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/integration/process"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

func TestTheGuidesExamplesForDuckDBAndPyIceberg(t *testing.T) {
	runEngines(t, icebergHome(t), "DuckDB", "PyIceberg")
}

// runEngines reads a table in an S3 store: without security, and as a SCRAM user over TLS.
func runEngines(t *testing.T, home string, engines ...string) {
	store, ca := (&site{T: t, dir: t.TempDir()}).startS3(), certtest.NewCA("engines")
	for scheme, settings := range map[string][]string{"http": nil, "https": {
		"listeners=PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0", "firn.http.security.listener=SASL_SSL",
		"sasl.enabled.mechanisms=SCRAM-SHA-512", "ssl.keystore.type=PEM",
		"ssl.keystore.location=" + certtest.Write(t.TempDir(), "node.pem", ca.Issue("node", "127.0.0.1").PEM()),
	}} {
		broker := must(launch.Firn{
			Binary: process.Firn(t), Dir: t.TempDir(), CPU: launch.AnyCPU, Env: launch.S3Environment(),
			Settings: append(settings, "firn.backup.interval.ms=0", "firn.log.dirs.reserve.bytes=0",
				"firn.object.store="+launch.S3URL(store, scheme)),
		}.Start(t.Context()))
		broker.Address, _, _ = strings.Cut(broker.Address, ",") // the first listener
		s := newSite(t, broker)
		certtest.Write(s.dir, "ca.pem", ca.PEM())
		certtest.Write(s.dir, "ca.jks", ca.JKS("changeit"))
		s.check(must(s.admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
			{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "alice-password"},
		})).Error())
		s.sh("firn topic create flights; seq 100 | firn produce flights; firn topic alter flights -c firn.export.table=web.flights")
		s.await("the table", func() bool { return strings.Contains(s.broker.Tail(), "table is current") })
		s.env = append(s.env, "PYTHONPYCACHEPREFIX="+filepath.Join(home, "compiled"))
		s.run(filepath.Join(home, "bin", "python"),
			append([]string{must(filepath.Abs("iceberg/engines.py")), scheme + "://" + s.broker.HTTP, store.Address}, engines...)...)
	}
}
