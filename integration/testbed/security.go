package testbed

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
	"github.com/firnlog/firn/internal/settings"
)

// StoringACLs adds the settings with which a cluster stores ACLs, and anonymous clients may do everything.
func StoringACLs(settings ...string) []string {
	return append(settings, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS")
}

// UnderACLs runs a scenario on three nodes with an authorizer. The nodes and the default clients are super users, and
// alice logs in on port 9094.
func UnderACLs(t *testing.T, body func(c *Cluster)) {
	InCluster(t, 1, 3, []string{
		"authorizer.class.name=" + settings.StandardAuthorizer, "super.users=User:ANONYMOUS", "sasl.enabled.mechanisms=PLAIN",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
		"listener.name.users.plain.sasl.jaas.config=" +
			`org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="of-a-test";`,
	}, func(c *Cluster) {
		for id := 1; id <= 3; id++ {
			clients := fmt.Sprintf("PLAINTEXT://%s:9092,USERS://%[1]s:9094", HostName(id))
			c.Member(id).Settings = []string{
				"advertised.listeners=" + clients, "listeners=" + clients + ",CONTROLLER://" + HostName(id) + ":9093",
			}
		}
		c.Begin(1, 2, 3)
		body(c)
	})
}

// ExpectErrors sends a request, and checks that the response has exactly these errors.
func (c *Cluster) ExpectErrors(to kmsg.Requestor, request kmsg.Request, want ...kafka.Errno) kmsg.Response {
	c.Helper()
	response := Try(to.Request(c.Ctx(), request)).OrFail(c.T)
	if got := apitest.Errors(response); !slices.Equal(got, want) {
		c.Fatalf("%s: %d, want %d", kmsg.NameForKey(request.Key()), got, want)
	}
	return response
}

// ChangeACLs sends a request to a node other than the controller, and waits until all nodes have applied it.
func (c *Cluster) ChangeACLs(request kmsg.Request) {
	c.Helper()
	c.ExpectErrors(c.ClientOf(c.Others(c.Controller())[0]).SeedBrokers()[0], request)
	c.Sleep(time.Second)
}

// Guarded is a cluster whose controller listener, and whose listener INNER between brokers, have a security protocol.
// The clients of the harness keep their plain listener. Nodes 1 to 3 are the user "node", node 4 is "guest".
type Guarded struct {
	*Cluster
	Dir string
	CA  *certtest.CA

	mu  sync.Mutex
	log strings.Builder
}

// InGuarded runs a scenario on a Guarded cluster, whose nodes it must start. It fails if they log a password.
func InGuarded(t *testing.T, protocol, mechanism string, body func(g *Guarded)) {
	t.Helper()
	dir, ca := t.TempDir(), certtest.NewCA("first")
	InCluster(t, 1, 3, []string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INNER:" + protocol + ",CONTROLLER:" + protocol,
		"inter.broker.listener.name=INNER", "firn.tier.roll.ms=5000", "firn.tier.checkpoint.interval.ms=1000",
		"ssl.client.auth=required", "ssl.truststore.location=" + certtest.Write(dir, "trusted", ca.PEM()),
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:node", "allow.everyone.if.no.acl.found=true", "ssl.principal.mapping.rules=RULE:CN=(.*)/$1/",
	}, func(c *Cluster) {
		g := &Guarded{Cluster: c, Dir: dir, CA: ca}
		c.Logs = io.MultiWriter(c.Logs, g)
		for i, user := range []string{"node", "node", "node", "guest"} {
			m, listeners := c.Member(i+1), "listeners=PLAINTEXT://%[1]s:9092,INNER://%[1]s:9094"
			if user == "node" {
				listeners += ",CONTROLLER://%[1]s:9093"
			}
			m.Settings = []string{fmt.Sprintf(listeners, HostName(m.ID)), "ssl.keystore.location=" + g.Certify(m.ID, user, ca)}
			if mechanism != "" {
				m.Settings = append(m.Settings, "sasl.enabled.mechanisms="+mechanism,
					"sasl.mechanism.inter.broker.protocol="+mechanism, "sasl.mechanism.controller.protocol="+mechanism,
					"sasl.jaas.config.file="+certtest.Write(dir, user, fmt.Appendf(nil,
						`org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password="hush" `+
							`user_node="hush" user_guest="hush";`, user)))
			}
		}
		body(g)
		if g.Logged("hush") {
			c.Error("a password is in the log")
		}
	})
}

// Write collects the nodes' logs.
func (g *Guarded) Write(line []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.log.Write(line)
}

// Logged reports whether a node has logged the words.
func (g *Guarded) Logged(words string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return strings.Contains(g.log.String(), words)
}

// Certify issues a node's certificate, and returns the path of its keystore.
func (g *Guarded) Certify(id int, user string, by *certtest.CA) string {
	return certtest.Write(g.Dir, HostName(id), by.Issue(user, HostName(id)).PEM())
}

// AliceAt returns a client that authenticates as alice at a node.
func (c *Cluster) AliceAt(id int, options ...kgo.Opt) *kgo.Client {
	return c.Client(append(options, kgo.SeedBrokers(HostName(id)+":9094"),
		kgo.SASL(plain.Auth{User: "alice", Pass: "of-a-test"}.AsMechanism()))...)
}

// OverTLS returns the options of a client of the listener INNER.
func (g *Guarded) OverTLS(as *certtest.Identity, trusts ...*certtest.CA) []kgo.Opt {
	roots := g.CA.Pool()
	for _, ca := range trusts {
		roots.AddCert(ca.Certificate)
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		socket, err := g.Network.Host(ClientHost).Dial(ctx, address)
		if err != nil {
			return nil, err
		}
		name, _, _ := net.SplitHostPort(address)
		conn := tls.Client(socket, &tls.Config{ServerName: name, RootCAs: roots, Certificates: []tls.Certificate{as.TLS()}})
		return conn, conn.HandshakeContext(ctx)
	}
	return []kgo.Opt{kgo.SeedBrokers("n1:9094"), kgo.Dialer(dial)}
}

// ByScram makes a client authenticate with SCRAM-SHA-512.
func ByScram(user, password string) kgo.Opt {
	return kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism())
}

// quotaChange returns entries that set a quota, or remove it if the value is 0.
func quotaChange(kind, name, key string, value float64) []kadm.AlterClientQuotaEntry {
	return []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: kind, Name: &name}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: key, Value: value, Remove: value == 0}},
	}}
}

// SetQuota applies a QuotaChange.
func (c *Clients) SetQuota(kind, name, key string, value float64) {
	c.Helper()
	c.Must(Try(c.Admin().AlterClientQuotas(c.Ctx(), quotaChange(kind, name, key, value))).OrFail(c.T)[0].Err)
}
