//go:build integration

package restore

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// A DENY survives the removal of other ACLs, a crash and a restore.
func TestRestoreKeepsUsersAndACLs(t *testing.T) {
	const outside = testbed.BrokerHost + ":9094"
	settings := testbed.StoringACLs("listeners=PLAINTEXT://"+testbed.BrokerAddress+",SASL_PLAINTEXT://"+outside,
		"sasl.enabled.mechanisms=SCRAM-SHA-256", "allow.everyone.if.no.acl.found=true")
	testbed.InScenario(t, 18, append(settings, testbed.SmallInternalTopics...), func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.ProduceTimed("events", 0, 500)
		s.AwaitRemoteOnly("events")
		commitAt(s, "readers", "events", 7)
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
		s.SetQuota("user", "alice", "producer_byte_rate", 1000)
		s.AwaitCheckpoint()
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
			s.TakesSeconds(5, 6, func() { expectWrite("alice", "of alice", nil) })
			expectWrite("alice", "of denied", kerr.SaslAuthenticationFailed)
			expectWrite("denied", "of denied", kerr.TopicAuthorizationFailed)
			expectWrite("deleted", "of deleted", kerr.SaslAuthenticationFailed)
		}
		expectRights()
		s.Crash(machine.LoseAllUnsynced)
		expectRights()
		s.AwaitCheckpoint()
		for range 2 { // the second time from the checkpoint that the restore has written
			s.LoseDisks()
			if r := s.Restore(firn.RestoreOptions{}); r.ACLs != 2 || r.Credentials != 2 || r.Quotas != 1 || len(r.NotCommitted) > 0 {
				t.Errorf("%+v", r)
			}
			expectRights()
		}
	})
}

// An offset that a client wants to be kept for a time of its own is kept for that time, whatever happens meanwhile, and
// one whose time is over does not come back.
//
//suite:compat
func TestRestoreKeepsOffsetExpiry(t *testing.T) {
	testbed.InScenario(t, 88, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.CreateTopic("other", 1, testbed.Tiered(nil))
		s.ProduceTimed("events", 0, 1000)
		s.AwaitRemoteOnly("events")
		old := s.Client(kgo.MaxVersions(testbed.MaxVersion(kmsg.OffsetCommit.Int16(), 3)))
		for group, kept := range map[string]time.Duration{"minutes": 20 * time.Minute, "hours": 5 * time.Hour} {
			request := testbed.OffsetCommit(group, "events", 0, 100, -1)
			request.RetentionTimeMillis = kept.Milliseconds()
			s.CommitOffset(old, request)
		}
		old.Close()
		commitAt(s, "as ever", "events", 200)
		commitAt(s, "hours", "other", 0)
		s.AwaitCheckpoint()
		s.LoseDisks()
		s.Sleep(30 * time.Minute)
		report := s.Restore(firn.RestoreOptions{})
		if len(report.NotCommitted) > 0 || report.Offsets != 3 {
			t.Errorf("%d offsets come back, not committed are %v", report.Offsets, report.NotCommitted)
		}
		expect := func(minutes, hours, asEver int64) {
			t.Helper()
			got := []int64{committedAt(s, "minutes", "events"), committedAt(s, "hours", "events"),
				committedAt(s, "as ever", "events")}
			if want := []int64{minutes, hours, asEver}; !slices.Equal(got, want) {
				t.Errorf("committed are %d, want %d", got, want)
			}
		}
		expect(-1, 100, 200)
		s.Sleep(4 * time.Hour)
		expect(-1, 100, 200)
		s.AwaitCheckpoint() // the time goes through another restore
		s.LoseDisks()
		s.Restore(firn.RestoreOptions{})
		expect(-1, 100, 200)
		s.Sleep(45 * time.Minute)
		expect(-1, -1, 200)
	})
}

// Settings of a single broker act again once there is a broker with its id.
func TestRestoreKeepsPerBrokerSettings(t *testing.T) {
	testbed.InScenario(t, 89, testbed.SmallInternalTopics, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		value := "4444444"
		metadata := testbed.Try(s.Admin().BrokerMetadata(s.Ctx())).OrFail(t)
		responses := testbed.Try(s.Admin().AlterBrokerConfigs(s.Ctx(),
			[]kadm.AlterConfig{{Op: kadm.SetConfig, Name: "log.retention.bytes", Value: &value}},
			metadata.Controller)).OrFail(t)
		testbed.Must(t, responses[0].Err)
		expectSetting(s, "events", "retention.bytes", value)
		s.AwaitCheckpoint()
		s.LoseDisks()
		s.Restore(firn.RestoreOptions{})
		expectSetting(s, "events", "retention.bytes", value)
	})
}
