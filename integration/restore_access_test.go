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
)

func TestS18ARestoreLetsTheSamePeopleInAndKeepsTheSameOut(t *testing.T) {
	const outside = brokerHost + ":9094"
	settings := storingACLs("listeners=PLAINTEXT://"+brokerAddress+",SASL_PLAINTEXT://"+outside,
		"sasl.enabled.mechanisms=SCRAM-SHA-256", "allow.everyone.if.no.acl.found=true")
	run(t, 18, append(settings, fewJournals...), func(s *scenario) {
		s.createTopic("events", 1, tiered(nil))
		s.produceTimed("events", 0, 500)
		s.sink("events")
		s.commitAt("readers", "events", 7)
		admin := s.admin()
		for _, user := range []string{"alice", "denied", "deleted"} {
			must(t, try(admin.AlterUserSCRAMs(s.context(), nil, []kadm.UpsertSCRAM{
				{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "of " + user},
			})).orFail(t).Error())
		}
		writing := func() *kadm.ACLBuilder {
			return kadm.NewACLs().Topics("events").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite)
		}
		try(admin.CreateACLs(s.context(), writing().Allow("User:*", "User:deleted").Deny("User:denied"))).orFail(t)
		s.setQuota("user", "alice", "producer_byte_rate", 1000)
		s.checkpointed()
		try(admin.DeleteACLs(s.context(), writing().Allow("User:deleted").AllowHosts())).orFail(t)
		try(admin.AlterUserSCRAMs(s.context(), []kadm.DeleteSCRAM{{User: "deleted", Mechanism: kadm.ScramSha256}}, nil)).orFail(t)

		expectWrite := func(user, password string, want error) {
			t.Helper()
			client := s.client(kgo.SeedBrokers(outside), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()),
				kgo.DisableIdempotentWrite())
			defer client.Close()
			err := client.Ping(s.context())
			for n := 0; n < 2 && err == nil; n++ {
				err = client.ProduceSync(s.context(), numbered("events", 0, n, 1, 15_000)...).FirstErr()
			}
			if !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", user, err, want)
			}
		}
		expectRights := func() {
			t.Helper()
			s.takesSeconds(5, 6, func() { expectWrite("alice", "of alice", nil) })
			expectWrite("alice", "of denied", kerr.SaslAuthenticationFailed)
			expectWrite("denied", "of denied", kerr.TopicAuthorizationFailed)
			expectWrite("deleted", "of deleted", kerr.SaslAuthenticationFailed)
		}
		expectRights()
		s.crash(loseAllUnsynced)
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
