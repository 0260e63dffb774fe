//go:build integration

package integration

import (
	"crypto/tls"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/internal/settings"
)

func TestTheACLsOfTopicsApplyToSubjects(t *testing.T) {
	underACLs(t, func(c *cluster) {
		c.serveRegistry(1)
		c.restart(1)
		t, ctx, denied := c.t, c.context(), c.registryError(40301, "User:alice")
		c.registryError(401, "authentication required")(c.registryAt(1).Subjects(ctx))
		c.registryError(401, "authentication failed")(c.registryAt(1, sr.BasicAuth("alice", "wrong")).Subjects(ctx))
		alice := c.registryAt(1, sr.BasicAuth("alice", "of-a-test"))
		referring := func(subject string) sr.Schema {
			return sr.Schema{Schema: `["null","r"]`, References: []sr.SchemaReference{{Name: "r", Subject: subject, Version: 1}}}
		}
		temporary := []string{"ALLOW alice WRITE TOPIC common", "ALLOW alice WRITE TOPIC secret"}
		c.changeACLs(apitest.CreateACLs(append(temporary, "ALLOW alice WRITE TOPIC orders")...))
		common := try(alice.CreateSchema(ctx, "common", namedSchema("common"))).orFail(t)
		secret := try(alice.CreateSchema(ctx, "secret-key", namedSchema("secret"))).orFail(t)
		try(alice.CreateSchema(ctx, "orders-value", referring("common"))).orFail(t)
		c.changeACLs(apitest.DeleteACLs(temporary...))

		if got := try(alice.Subjects(ctx)).orFail(t); !slices.Equal(got, []string{"orders-value"}) {
			t.Errorf("alice sees the subjects %v", got)
		}
		if got := try(alice.AllSchemas(ctx)).orFail(t); len(got) != 1 {
			t.Errorf("alice sees the schemas %v", got)
		}
		try(alice.SchemaByID(ctx, common.ID)).orFail(t)
		try(alice.SchemaByVersion(ctx, "common", 1)).orFail(t)
		denied(alice.SubjectVersions(ctx, "common"))
		denied(alice.SchemaByID(ctx, secret.ID))
		denied(alice.SchemaByVersion(ctx, "secret-key", 1))
		denied(alice.SchemaByVersion(ctx, "missing", 1))
		denied(alice.CreateSchema(ctx, "secret-key", namedSchema("secret")))
		denied(alice.CreateSchema(ctx, "orders-key", referring("secret-key")))
		denied(alice.RegisterSchema(ctx, "orders-key", namedSchema("imported"), 99, 1))
		denied(alice.DeleteSubject(ctx, "orders-value", sr.SoftDelete))
		denied(nil, alice.SetMode(ctx, sr.ModeReadWrite, "orders-value")[0].Err)

		c.changeACLs(apitest.CreateACLs("ALLOW alice ALL TOPIC orders"))
		must(t, alice.SetMode(ctx, sr.ModeReadWrite, "orders-value")[0].Err)
		try(alice.DeleteSubject(ctx, "orders-value", sr.SoftDelete)).orFail(t)
		denied(nil, alice.SetMode(ctx, sr.ModeReadOnly)[0].Err)
	})
}

func TestTheRegistryIsAnonymousWhereKafkaClientsAre(t *testing.T) {
	inCluster(t, 1, 3, []string{"authorizer.class.name=" + settings.StandardAuthorizer, "super.users=User:ANONYMOUS"}, func(c *cluster) {
		c.serveRegistry(1)
		c.begin(1, 2, 3)
		c.registersAs(1, "open", 1)
		c.registryError(403, "firn.http.hosts")(c.registryAt(1, sr.URLs("http://other.example:8081")).Subjects(c.context()))
	})
}

func TestTheRegistryUsesTheCertificatesOfAKafkaListener(t *testing.T) {
	inGuarded(t, "SSL", "", func(g *guarded) {
		g.serveRegistry(1)
		g.begin(1, 2, 3)
		with := func(certificates ...tls.Certificate) *sr.Client {
			return g.registryAt(1, sr.URLs("https://n1:8081"), g.registryTransport(1, &tls.Config{RootCAs: g.ca.Pool(), Certificates: certificates}))
		}
		g.registryError(401, "client certificate")(with().Subjects(g.context()))
		try(with(g.ca.Issue("app").TLS()).CreateSchema(g.context(), "a", namedSchema("a"))).orFail(g.t)
	})
}
