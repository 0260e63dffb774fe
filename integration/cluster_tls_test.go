//go:build integration

package integration

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/keystore/certtest"
)

// guarded is a cluster whose controller listener, and whose listener INNER between brokers, have a security protocol.
// The clients of the harness keep their plain listener. Nodes 1 to 3 are the user "node", node 4 is "guest".
type guarded struct {
	*cluster
	dir string
	ca  *certtest.CA

	mu  sync.Mutex
	log strings.Builder
}

func inGuarded(t *testing.T, protocol, mechanism string, body func(g *guarded)) {
	t.Helper()
	dir, ca := t.TempDir(), certtest.NewCA("first")
	inCluster(t, 1, 3, []string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INNER:" + protocol + ",CONTROLLER:" + protocol,
		"inter.broker.listener.name=INNER", "firn.tier.roll.ms=5000", "firn.tier.checkpoint.interval.ms=1000",
		"ssl.client.auth=required", "ssl.truststore.location=" + certtest.Write(dir, "trusted", ca.PEM()),
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:node", "allow.everyone.if.no.acl.found=true", "ssl.principal.mapping.rules=RULE:CN=(.*)/$1/",
	}, func(c *cluster) {
		g := &guarded{cluster: c, dir: dir, ca: ca}
		c.says = io.MultiWriter(c.says, g)
		for i, user := range []string{"node", "node", "node", "guest"} {
			m, listeners := c.member(i+1), "listeners=PLAINTEXT://%[1]s:9092,INNER://%[1]s:9094"
			if user == "node" {
				listeners += ",CONTROLLER://%[1]s:9093"
			}
			m.settings = []string{fmt.Sprintf(listeners, host(m.id)), "ssl.keystore.location=" + g.certify(m.id, user, ca)}
			if mechanism != "" {
				m.settings = append(m.settings, "sasl.enabled.mechanisms="+mechanism,
					"sasl.mechanism.inter.broker.protocol="+mechanism, "sasl.mechanism.controller.protocol="+mechanism,
					"sasl.jaas.config.file="+certtest.Write(dir, user, fmt.Appendf(nil,
						`org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password="hush" `+
							`user_node="hush" user_guest="hush";`, user)))
			}
		}
		body(g)
		if g.logged("hush") {
			c.t.Error("a password is in the log")
		}
	})
}

func (g *guarded) Write(line []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.log.Write(line)
}

func (g *guarded) logged(words string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return strings.Contains(g.log.String(), words)
}

func (g *guarded) certify(id int, user string, by *certtest.CA) string {
	return certtest.Write(g.dir, host(id), by.Issue(user, host(id)).PEM())
}

// overTLS are the options of a client of the listener INNER.
func (g *guarded) overTLS(as *certtest.Identity, trusts ...*certtest.CA) []kgo.Opt {
	roots := g.ca.Pool()
	for _, ca := range trusts {
		roots.AddCert(ca.Certificate)
	}
	return []kgo.Opt{kgo.SeedBrokers("n1:9094"), kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
		socket, err := g.network.Host(g.clientHost).Dial(ctx, address)
		if err != nil {
			return nil, err
		}
		name, _, _ := net.SplitHostPort(address)
		conn := tls.Client(socket, &tls.Config{ServerName: name, RootCAs: roots, Certificates: []tls.Certificate{as.TLS()}})
		return conn, conn.HandshakeContext(ctx)
	})}
}

func (g *guarded) brokersAre(count int) {
	g.t.Helper()
	admin := g.admin()
	g.poll(time.Minute, time.Second, fmt.Sprint("there are ", count, " brokers"), func() bool {
		brokers, err := admin.ListBrokers(g.context())
		return err == nil && len(brokers) == count
	})
}

func TestNodesReplicateFailOverAndRestoreWithEachProtocol(t *testing.T) {
	for _, test := range []struct{ protocol, mechanism, rejection string }{
		{"SSL", "", "add its principal to super.users"},
		{"SASL_PLAINTEXT", "PLAIN", "add its principal to super.users"},
		{"SASL_SSL", "SCRAM-SHA-256", "failed to authenticate"},
	} {
		t.Run(test.protocol, func(t *testing.T) {
			inGuarded(t, test.protocol, test.mechanism, func(g *guarded) {
				g.start(4) // it knocks before there is metadata, too
				g.begin(1, 2, 3)
				if test.protocol == "SASL_SSL" { // brokers need the user, controllers do not
					g.waits(4, 3*time.Second, "rejected the username and password")
					user := kadm.UpsertSCRAM{User: "node", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "hush"}
					must(g.t, try(g.admin().AlterUserSCRAMs(g.context(), nil, []kadm.UpsertSCRAM{user})).orFail(g.t).Error())
				} else {
					g.waits(4, 3*time.Second, "super.users")
				}
				if !g.logged(test.rejection) {
					g.t.Errorf("the log does not say %q", test.rejection)
				}
				g.createReplicated("tiered", 1)
				load := g.load("tiered")
				load.during("tiered", g.groupsWork)
				gone := g.controller()
				load.during("tiered", func() { g.crash(loseNothing, gone) })
				g.sleep(10 * time.Second)
				if _, err := g.recover(gone, firn.RecoverOptions{Execute: true}); err == nil || !strings.Contains(err.Error(), "is the controller") {
					g.t.Fatalf("a recovery does not find the nodes that run: %v", err)
				}
				g.begin(gone)
				g.inSync("tiered")
				g.expectSameLogs("tiered", 1)

				g.sleep(15 * time.Second) // all of it is in the bucket
				g.crash(loseAllUnsynced, 1, 2, 3)
				g.wipe(1, 2, 3)
				g.restore(1, firn.RestoreOptions{})
				g.begin(1, 2, 3)
				g.inSync("tiered")
				expectOnceInOrder(g.t, g.readTo("tiered", 0, 0, int64(load.next)), load.sent)
				if offsets := try(g.admin().FetchOffsets(g.context(), "readers-0")).orFail(g.t); offsets["tiered"][0].At != 17 {
					g.t.Errorf("restored offsets: %+v", offsets)
				}
			})
		})
	}
}

func TestABrokerBelongsToTheClusterWhileItHasClusterAction(t *testing.T) {
	inGuarded(t, "SSL", "", func(g *guarded) {
		g.begin(1, 2, 3)
		admin := kadm.NewClient(g.client(g.overTLS(g.ca.Issue("node"))...))
		right := kadm.NewACLs().Clusters().Allow("User:guest").AllowHosts("*").Operations(kadm.OpClusterAction).
			ResourcePatternType(kadm.ACLPatternLiteral)
		must(g.t, try(admin.CreateACLs(g.context(), right)).orFail(g.t)[0].Err)
		g.begin(4)
		g.sleep(25 * time.Second)
		g.brokersAre(4)
		must(g.t, try(admin.DeleteACLs(g.context(), right)).orFail(g.t)[0].Err)
		g.brokersAre(3)
	})
}

// The cluster goes from one CA to another. A client and broker 4 keep the old one.
func TestCertificatesAreRenewedAndACAIsTakenAwayUnderLoad(t *testing.T) {
	inGuarded(t, "SSL", "", func(g *guarded) {
		t, second := g.t, certtest.NewCA("second")
		g.begin(1, 2, 3)
		g.createReplicated("t", 1)
		g.createReplicated("other", 1)
		both := slices.Concat(g.ca.PEM(), second.PEM())
		certtest.Write(g.dir, "trusted", both)
		g.certify(4, "node", g.ca)
		g.members[4].settings = append(g.members[4].settings, "ssl.truststore.location="+certtest.Write(g.dir, "both", both))
		g.begin(4)
		g.sleep(11 * time.Second)

		stays := &load{}
		stays.stream = g.stream(&stays.ledger, g.overTLS(second.Issue("stays"), second)...)
		goes := g.client(append(g.overTLS(g.ca.Issue("goes"), second), kgo.DisableIdempotentWrite())...)
		writes := func() error {
			ctx, cancel := context.WithTimeout(g.context(), 5*time.Second)
			defer cancel()
			return goes.ProduceSync(ctx, &kgo.Record{Topic: "other"}).FirstErr()
		}
		underLoad := func() {
			for range 11 {
				began := time.Now()
				if stays.during("t", func() { g.sleep(time.Second) }); time.Since(began) > 4*time.Second {
					t.Errorf("records have waited for %v", time.Since(began))
				}
			}
		}
		must(t, writes())
		for id := 1; id <= 3; id++ {
			g.certify(id, "node", second)
		}
		underLoad()
		must(t, writes())
		if g.logged("handshake failed") || g.logged("connection closed") {
			t.Error("a renewal has cost a connection")
		}

		certtest.Write(g.dir, "trusted", second.PEM())
		underLoad()
		if err := writes(); err == nil || g.endOf("other", 0) != 2 || !g.logged("CN=goes is signed by CN=first") {
			t.Errorf("a client of the CA that is gone writes on, or the log does not name it: %v", err)
		}
		goes.Close()
		g.brokersAre(3)
		g.crash(loseNothing, 4)
		g.inSync("t")
		expectOnceInOrder(t, g.read("t", 0, 0, g.overTLS(second.Issue("reader"), second)...), stays.sent)
		g.expectSameLogs("t", 1)
	})
}

func TestS08S27ProvidersActAtTheStartOnlyAndStayHidden(t *testing.T) {
	file := certtest.Write(t.TempDir(), "secrets", []byte("k=hush-hush\nn=7\n"))
	run(t, 1, []string{
		"config.providers=file", "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider",
		"metric.reporters=x-${file:" + file + ":k}-y", "ssl.key.password=${file:" + file + ":k}",
		"num.partitions=${file:" + file + ":n}",
	}, func(s *scenario) {
		admin := s.admin()
		if made := try(admin.CreateTopic(s.context(), -1, 1, nil, "t")).orFail(t); made.NumPartitions != 7 {
			t.Errorf("%d partitions", made.NumPartitions)
		}
		for name, value := range map[string]string{
			"max.connections": "${file:" + file + ":n}", "log.retention.ms": "${file:" + file + ":k}",
			"ssl.key.password": "hush-hush", "listener.name.x.plain.sasl.jaas.config": "hush-hush",
			"ssl.key.password.file": file, "config.providers.file.param.allowed.paths": os.TempDir(),
		} {
			answer := try(admin.AlterBrokerConfigs(s.context(), []kadm.AlterConfig{{Name: name, Value: &value}}, 1)).orFail(t)[0]
			if answer.Err == nil || strings.Contains(answer.ErrMessage, "hush") {
				t.Errorf("%s: %v: %s", name, answer.Err, answer.ErrMessage)
			}
		}
		hidden := 0
		for _, c := range try(admin.DescribeBrokerConfigs(s.context(), 1)).orFail(t)[0].Configs {
			if c.Key == "metric.reporters" || c.Key == "ssl.key.password" {
				if hidden++; c.Value != nil || !c.Sensitive || c.Synonyms[0].Value != nil {
					t.Errorf("%s is shown", c.Key)
				}
			}
		}
		if hidden != 2 {
			t.Errorf("%d of the two settings are described", hidden)
		}
	})
}
