//go:build integration

package security

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

func brokersAre(g *testbed.Guarded, count int) {
	g.Helper()
	admin := g.Admin()
	g.Await(time.Minute, time.Second, fmt.Sprint("there are ", count, " brokers"), func() bool {
		brokers, err := admin.ListBrokers(g.Ctx())
		return err == nil && len(brokers) == count
	})
}

//suite:compat
func TestTLSAndSASLSupportReplicationFailoverAndRestore(t *testing.T) {
	for _, test := range []struct{ protocol, mechanism, rejection string }{
		{"SSL", "", "add its principal to super.users"},
		{"SASL_PLAINTEXT", "PLAIN", "add its principal to super.users"},
		{"SASL_SSL", "SCRAM-SHA-256", "failed to authenticate"},
	} {
		t.Run(test.protocol, func(t *testing.T) {
			testbed.InGuarded(t, test.protocol, test.mechanism, func(g *testbed.Guarded) {
				g.Start(4) // it knocks before there is metadata, too
				g.Begin(1, 2, 3)
				if test.protocol == "SASL_SSL" { // brokers need the user, controllers do not
					g.ExpectWaiting(4, 3*time.Second, "rejected the username and password")
					user := kadm.UpsertSCRAM{User: "node", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "hush"}
					g.Must(testbed.Try(g.Admin().AlterUserSCRAMs(g.Ctx(), nil, []kadm.UpsertSCRAM{user})).OrFail(g.T).Error())
				} else {
					g.ExpectWaiting(4, 3*time.Second, "super.users")
				}
				if !g.Logged(test.rejection) {
					g.Errorf("the log does not say %q", test.rejection)
				}
				g.Cluster.CreateReplicated("tiered", 1)
				load := g.Cluster.NewLoad()
				load.During("tiered", g.ExpectGroupsWork)
				gone := g.Controller()
				load.During("tiered", func() { g.Crash(machine.LoseNothing, gone) })
				g.Sleep(10 * time.Second)
				if _, err := g.Recover(gone, firn.RecoverOptions{Execute: true}); err == nil || !strings.Contains(err.Error(), "is the controller") {
					g.Fatalf("a recovery does not find the nodes that run: %v", err)
				}
				g.Begin(gone)
				g.AwaitInSync("tiered")
				g.Cluster.ExpectSameLogs("tiered", 1)

				g.Sleep(15 * time.Second) // all of it is in the bucket
				g.Crash(machine.LoseAllUnsynced, 1, 2)
				g.Wipe(1, 2)
				g.RejectsRestore(1, firn.RestoreOptions{}, "broker 3 responds")
				g.Crash(machine.LoseAllUnsynced, 3)
				g.Wipe(3)
				g.Restore(1, firn.RestoreOptions{})
				g.Begin(1, 2, 3)
				g.AwaitInSync("tiered")
				testbed.ExpectOnceInOrder(g.T, g.ReadTo("tiered", 0, 0, int64(load.Next)), load.Sent)
				if offsets := testbed.Try(g.Admin().FetchOffsets(g.Ctx(), "readers-0")).OrFail(g.T); offsets["tiered"][0].At != 17 {
					g.Errorf("restored offsets: %+v", offsets)
				}
			})
		})
	}
}

func TestTLSBrokerNeedsClusterAction(t *testing.T) {
	testbed.InGuarded(t, "SSL", "", func(g *testbed.Guarded) {
		g.Begin(1, 2, 3)
		admin := kadm.NewClient(g.Client(g.OverTLS(g.CA.Issue("node"))...))
		right := kadm.NewACLs().Clusters().Allow("User:guest").AllowHosts("*").Operations(kadm.OpClusterAction).
			ResourcePatternType(kadm.ACLPatternLiteral)
		g.Must(testbed.Try(admin.CreateACLs(g.Ctx(), right)).OrFail(g.T)[0].Err)
		g.Begin(4)
		g.Sleep(25 * time.Second)
		brokersAre(g, 4)
		g.Must(testbed.Try(admin.DeleteACLs(g.Ctx(), right)).OrFail(g.T)[0].Err)
		brokersAre(g, 3)
	})
}

// The cluster goes from one CA to another. A client and broker 4 keep the old one.
//
//suite:race
func TestTLSRenewsCertificatesAndRemovesCAUnderLoad(t *testing.T) {
	testbed.InGuarded(t, "SSL", "", func(g *testbed.Guarded) {
		t, second := g.T, certtest.NewCA("second")
		g.Begin(1, 2, 3)
		g.Cluster.CreateReplicated("t", 1)
		g.Cluster.CreateReplicated("other", 1)
		both := slices.Concat(g.CA.PEM(), second.PEM())
		certtest.Write(g.Dir, "trusted", both)
		g.Certify(4, "node", g.CA)
		g.Members[4].Settings = append(g.Members[4].Settings, "ssl.truststore.location="+certtest.Write(g.Dir, "both", both))
		g.Begin(4)
		g.Sleep(11 * time.Second)

		stays := &testbed.Load{}
		stays.Stream = g.NewStream(&stays.Ledger, g.OverTLS(second.Issue("stays"), second)...)
		goes := g.Client(append(g.OverTLS(g.CA.Issue("goes"), second), kgo.DisableIdempotentWrite())...)
		writes := func() error {
			ctx, cancel := context.WithTimeout(g.Ctx(), 5*time.Second)
			defer cancel()
			return goes.ProduceSync(ctx, &kgo.Record{Topic: "other"}).FirstErr()
		}
		underLoad := func() {
			for range 11 {
				began := time.Now()
				stays.During("t", func() { g.Sleep(time.Second) })
				if time.Since(began) > 4*time.Second {
					t.Errorf("records have waited for %v", time.Since(began))
				}
			}
		}
		testbed.Must(t, writes())
		for id := 1; id <= 3; id++ {
			g.Certify(id, "node", second)
		}
		underLoad()
		testbed.Must(t, writes())
		if g.Logged("handshake failed") || g.Logged("connection closed") {
			t.Error("a renewal has cost a connection")
		}

		certtest.Write(g.Dir, "trusted", second.PEM())
		underLoad()
		if err := writes(); err == nil || g.EndOf("other", 0) != 2 || !g.Logged("CN=goes is signed by CN=first") {
			t.Errorf("a client of the CA that is gone writes on, or the log does not name it: %v", err)
		}
		goes.Close()
		brokersAre(g, 3)
		g.Crash(machine.LoseNothing, 4)
		g.AwaitInSync("t")
		testbed.ExpectOnceInOrder(t, g.Read("t", 0, 0, g.OverTLS(second.Issue("reader"), second)...), stays.Sent)
		g.Cluster.ExpectSameLogs("t", 1)
	})
}

func TestTLSConfigProvidersResolveOnlyAtStartupAndStayHidden(t *testing.T) {
	file := certtest.Write(t.TempDir(), "secrets", []byte("k=hush-hush\nn=7\n"))
	testbed.InScenario(t, 1, []string{
		"config.providers=file", "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider",
		"metric.reporters=x-${file:" + file + ":k}-y", "ssl.key.password=${file:" + file + ":k}",
		"num.partitions=${file:" + file + ":n}",
	}, func(s *testbed.Scenario) {
		admin := s.Admin()
		if made := testbed.Try(admin.CreateTopic(s.Ctx(), -1, 1, nil, "t")).OrFail(t); made.NumPartitions != 7 {
			t.Errorf("%d partitions", made.NumPartitions)
		}
		for name, value := range map[string]string{
			"max.connections": "${file:" + file + ":n}", "log.retention.ms": "${file:" + file + ":k}",
			"ssl.key.password": "hush-hush", "listener.name.x.plain.sasl.jaas.config": "hush-hush",
			"ssl.key.password.file": file, "config.providers.file.param.allowed.paths": os.TempDir(),
		} {
			answer := testbed.Try(admin.AlterBrokerConfigs(s.Ctx(), []kadm.AlterConfig{{Name: name, Value: &value}}, 1)).OrFail(t)[0]
			if answer.Err == nil || strings.Contains(answer.ErrMessage, "hush") {
				t.Errorf("%s: %v: %s", name, answer.Err, answer.ErrMessage)
			}
		}
		hidden := 0
		for _, c := range testbed.Try(admin.DescribeBrokerConfigs(s.Ctx(), 1)).OrFail(t)[0].Configs {
			if c.Key == "metric.reporters" || c.Key == "ssl.key.password" {
				hidden++
				if c.Value != nil || !c.Sensitive || c.Synonyms[0].Value != nil {
					t.Errorf("%s is shown", c.Key)
				}
			}
		}
		if hidden != 2 {
			t.Errorf("%d of the two settings are described", hidden)
		}
	})
}
