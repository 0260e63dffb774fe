//go:build integration

package backup

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/settings"
)

// Each change comes alone, so that no other one causes its checkpoint, and the periodic one is far away.
//
//suite:compat
func TestRestoreHasSafeguardsFromTwelveSecondsBefore(t *testing.T) {
	acl := func(user string) *kadm.ACLBuilder {
		return kadm.NewACLs().Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead).
			Allow("User:" + user).AllowHosts("*")
	}
	expectACLs := func(e *erasing, user string, want int) {
		found := testbed.Try(e.Admin().DescribeACLs(e.Ctx(), acl(user))).OrFail(e.T)
		testbed.ExpectEqual(e.T, "ACLs of "+user, len(found[0].Described), want)
	}
	for name, c := range map[string]struct{ change, expect func(*erasing) }{
		"a hold": {
			func(e *erasing) { e.Configure(1, "t", "firn.hold=true") },
			func(e *erasing) {
				topic, _ := e.Inspect(1).Image().TopicInfo("t")
				testbed.ExpectEqual(e.T, "held", settings.IsHeld(topic.Configs), true)
			},
		},
		"the last of many new ACLs": {
			func(e *erasing) {
				for _, user := range []string{"a", "b", "c", "d", "e", "f", "g", "last"} {
					testbed.Try(e.Admin().CreateACLs(e.Ctx(), acl(user))).OrFail(e.T)
					e.Sleep(100 * time.Millisecond)
				}
			},
			func(e *erasing) { expectACLs(e, "last", 1) },
		},
		"a removed ACL": {
			func(e *erasing) { testbed.Try(e.Admin().DeleteACLs(e.Ctx(), acl("revoked"))).OrFail(e.T) },
			func(e *erasing) { expectACLs(e, "revoked", 0) },
		},
		"an erasure": {
			(*erasing).order,
			func(e *erasing) {
				e.expectNoCopy()
				testbed.ExpectEqual(e.T, "records", committed(e.Cluster, "t", 0), "a")
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			rare := testbed.StoringACLs("firn.tier.checkpoint.interval.ms=3600000", "firn.tier.gc.grace.ms=30000")
			onOneAndThree(t, rare, func(cluster *testbed.Cluster) {
				e := &erasing{Cluster: cluster}
				create(cluster, "t", 1)
				e.Produce(e.Client(), &kgo.Record{Topic: "t", Key: []byte(testbed.ErasedKey), Value: []byte("secret")})
				write(cluster, e.Client(), "t", 0, "a")
				testbed.Try(e.Admin().CreateACLs(e.Ctx(), acl("revoked"))).OrFail(e.T)
				e.Sleep(2 * time.Minute)
				c.change(e)
				e.Sleep(12 * time.Second)
				e.loseAndRestore(firn.RestoreOptions{})
				c.expect(e)
			})
		})
	}
}
