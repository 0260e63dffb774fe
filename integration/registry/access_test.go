//go:build integration

package registry

import (
	"crypto/tls"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/settings"
)

func TestTheACLsOfTopicsApplyToSubjects(t *testing.T) {
	testbed.UnderACLs(t, func(c *testbed.Cluster) {
		c.ServeRegistry(1)
		c.Restart(1)
		t, ctx, denied := c.T, c.Ctx(), registryError(c, 40301, "User:alice")
		registryError(c, 401, "authentication required")(c.RegistryAt(1).Subjects(ctx))
		registryError(c, 401, "authentication failed")(c.RegistryAt(1, sr.BasicAuth("alice", "wrong")).Subjects(ctx))
		alice := c.RegistryAt(1, sr.BasicAuth("alice", "of-a-test"))
		referring := func(subject string) sr.Schema {
			return sr.Schema{Schema: `["null","r"]`, References: []sr.SchemaReference{{Name: "r", Subject: subject, Version: 1}}}
		}
		temporary := []string{"ALLOW alice WRITE TOPIC common", "ALLOW alice WRITE TOPIC secret"}
		c.ChangeACLs(apitest.CreateACLs(append(temporary, "ALLOW alice WRITE TOPIC orders")...))
		common := testbed.Try(alice.CreateSchema(ctx, "common", testbed.NamedSchema("common"))).OrFail(t)
		secret := testbed.Try(alice.CreateSchema(ctx, "secret-key", testbed.NamedSchema("secret"))).OrFail(t)
		testbed.Try(alice.CreateSchema(ctx, "orders-value", referring("common"))).OrFail(t)
		c.ChangeACLs(apitest.DeleteACLs(temporary...))

		if got := testbed.Try(alice.Subjects(ctx)).OrFail(t); !slices.Equal(got, []string{"orders-value"}) {
			t.Errorf("alice sees the subjects %v", got)
		}
		if got := testbed.Try(alice.AllSchemas(ctx)).OrFail(t); len(got) != 1 {
			t.Errorf("alice sees the schemas %v", got)
		}
		testbed.Try(alice.SchemaByID(ctx, common.ID)).OrFail(t)
		testbed.Try(alice.SchemaByVersion(ctx, "common", 1)).OrFail(t)
		denied(alice.SubjectVersions(ctx, "common"))
		denied(alice.SchemaByID(ctx, secret.ID))
		denied(alice.SchemaByVersion(ctx, "secret-key", 1))
		denied(alice.SchemaByVersion(ctx, "missing", 1))
		denied(alice.CreateSchema(ctx, "secret-key", testbed.NamedSchema("secret")))
		denied(alice.CreateSchema(ctx, "orders-key", referring("secret-key")))
		denied(alice.RegisterSchema(ctx, "orders-key", testbed.NamedSchema("imported"), 99, 1))
		denied(alice.DeleteSubject(ctx, "orders-value", sr.SoftDelete))
		denied(nil, alice.SetMode(ctx, sr.ModeReadWrite, "orders-value")[0].Err)

		c.ChangeACLs(apitest.CreateACLs("ALLOW alice ALL TOPIC orders"))
		testbed.Must(t, alice.SetMode(ctx, sr.ModeReadWrite, "orders-value")[0].Err)
		testbed.Try(alice.DeleteSubject(ctx, "orders-value", sr.SoftDelete)).OrFail(t)
		denied(nil, alice.SetMode(ctx, sr.ModeReadOnly)[0].Err)
	})
}

func TestTheRegistryIsAnonymousWhereKafkaClientsAre(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"authorizer.class.name=" + settings.StandardAuthorizer, "super.users=User:ANONYMOUS"}, func(c *testbed.Cluster) {
		c.ServeRegistry(1)
		c.Begin(1, 2, 3)
		c.RegistersAs(1, "open", 1)
		registryError(c, 403, "firn.http.hosts")(c.RegistryAt(1, sr.URLs("http://other.example:8081")).Subjects(c.Ctx()))
	})
}

func TestTheRegistryUsesTheCertificatesOfAKafkaListener(t *testing.T) {
	testbed.InGuarded(t, "SSL", "", func(g *testbed.Guarded) {
		g.ServeRegistry(1)
		g.Begin(1, 2, 3)
		with := func(certificates ...tls.Certificate) *sr.Client {
			return g.RegistryAt(1, sr.URLs("https://n1:8081"), g.RegistryTransport(1, &tls.Config{RootCAs: g.CA.Pool(), Certificates: certificates}))
		}
		registryError(g.Cluster, 401, "client certificate")(with().Subjects(g.Ctx()))
		testbed.Try(with(g.CA.Issue("app").TLS()).CreateSchema(g.Ctx(), "a", testbed.NamedSchema("a"))).OrFail(g.T)
	})
}
