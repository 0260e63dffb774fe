//go:build integration

package integration

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

func TestS18ARestoreLetsTheSamePeopleInAndKeepsTheSameOut(t *testing.T) {
	const outside = brokerHost + ":9094"
	settings := testbed.StoringACLs("listeners=PLAINTEXT://"+brokerAddress+",SASL_PLAINTEXT://"+outside,
		"sasl.enabled.mechanisms=SCRAM-SHA-256", "allow.everyone.if.no.acl.found=true")
	run(t, 18, append(settings, fewJournals...), func(s *scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.produceTimed("events", 0, 500)
		s.sink("events")
		s.commitAt("readers", "events", 7)
		admin := s.Admin()
		for _, user := range []string{"alice", "denied", "deleted"} {
			testbed.Must(t, testbed.Try(admin.AlterUserSCRAMs(s.Ctx(), nil, []kadm.UpsertSCRAM{
				{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "of " + user},
			})).OrFail(t).Error())
		}
		writing := func() *kadm.ACLBuilder {
			return kadm.NewACLs().Topics("events").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite)
		}
		testbed.Try(admin.CreateACLs(s.Ctx(), writing().Allow("User:*", "User:deleted").Deny("User:denied"))).OrFail(t)
		setQuota(s.Clients, "user", "alice", "producer_byte_rate", 1000)
		s.checkpointed()
		testbed.Try(admin.DeleteACLs(s.Ctx(), writing().Allow("User:deleted").AllowHosts())).OrFail(t)
		testbed.Try(admin.AlterUserSCRAMs(s.Ctx(), []kadm.DeleteSCRAM{{User: "deleted", Mechanism: kadm.ScramSha256}}, nil)).OrFail(t)

		expectWrite := func(user, password string, want error) {
			t.Helper()
			client := s.Client(kgo.SeedBrokers(outside), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()),
				kgo.DisableIdempotentWrite())
			defer client.Close()
			err := client.Ping(s.Ctx())
			for n := 0; n < 2 && err == nil; n++ {
				err = client.ProduceSync(s.Ctx(), testbed.Numbered("events", 0, n, 1, 15_000)...).FirstErr()
			}
			if !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", user, err, want)
			}
		}
		expectRights := func() {
			t.Helper()
			takesSeconds(s.Clients, 5, 6, func() { expectWrite("alice", "of alice", nil) })
			expectWrite("alice", "of denied", kerr.SaslAuthenticationFailed)
			expectWrite("denied", "of denied", kerr.TopicAuthorizationFailed)
			expectWrite("deleted", "of deleted", kerr.SaslAuthenticationFailed)
		}
		expectRights()
		s.crash(machine.LoseAllUnsynced)
		expectRights()
		s.checkpointed()
		for range 2 { // the second time from the checkpoint that the restore has written
			s.loseDisks()
			if r := s.restore(firn.RestoreOptions{}); r.ACLs != 2 || r.Credentials != 2 || r.Quotas != 1 || len(r.NotCommitted) > 0 {
				t.Errorf("%+v", r)
			}
			expectRights()
		}
	})
}
