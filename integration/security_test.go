//go:build integration

package integration

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/integration/testbed"
)

// TestWhatABrokerWithoutSecurityAnswers to tools that ask for ACLs, quotas and users when they start.
func TestWhatABrokerWithoutSecurityAnswers(t *testing.T) {
	run(t, 33, nil, func(s *scenario) {
		admin := s.Admin()
		brokers := testbed.Try(admin.ApiVersions(s.Ctx())).OrFail(t)
		for _, broker := range brokers {
			if guess := broker.VersionGuess(); guess != "v4.4" {
				t.Errorf("a client takes the broker for Kafka %s", guess)
			}
		}
		everybody := kadm.NewACLs().AnyResource().Allow().AllowHosts().Deny().DenyHosts().Operations().
			ResourcePatternType(kadm.ACLPatternAny)
		described := testbed.Try(admin.DescribeACLs(s.Ctx(), everybody)).OrFail(t)
		if len(described) == 0 || !errors.Is(described[0].Err, kerr.SecurityDisabled) {
			t.Errorf("ACLs: %+v", described)
		}
		if quotas, err := admin.DescribeClientQuotas(s.Ctx(), false, nil); err != nil || len(quotas) > 0 {
			t.Errorf("quotas: %+v, %v", quotas, err)
		}
		if users, err := admin.DescribeUserSCRAMs(s.Ctx()); err != nil || len(users) > 0 {
			t.Errorf("users: %+v, %v", users, err)
		}
	})
}
