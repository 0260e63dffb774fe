package acl

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

var alice = audit.Who{Principal: "User:alice", Address: netip.MustParseAddr("::1")}

func imageOf(rules string) *image.Image {
	img := image.Empty()
	for rule := range strings.SplitSeq(rules, ";") {
		if rule != "" {
			img = img.WithACL(apitest.Rule(rule))
		}
	}
	return img
}

// Where a rule decides, it is the last one.
//
// A longer prefix does not hide a shorter one.
func TestACLPrecedence(t *testing.T) {
	for _, test := range []struct {
		rules   string
		op      access.Operation
		allowed bool
		reason  Reason
	}{
		{"ALLOW alice READ GROUP secret; ALLOW alice READ TOPIC secrets*; ALLOW alice READ TOPIC sec", access.Read, false, NoACL},
		{"ALLOW bob READ TOPIC s*", access.Read, false, NoRuleMatches},
		{"ALLOW bob READ TOPIC secret*; DENY alice READ TOPIC seca*; ALLOW alice READ TOPIC s*", access.Read, true, ByRule},
		{"ALLOW alice READ TOPIC *; DENY alice READ TOPIC sec*", access.Read, false, ByRule},
		{"ALLOW alice READ TOPIC sec*; DENY alice READ TOPIC secret", access.Read, false, ByRule},
		{"ALLOW alice READ TOPIC secret; DENY * ALL TOPIC *", access.Read, false, ByRule},
		{"ALLOW * ALL TOPIC *; DENY alice READ TOPIC secret 0:0:0:0:0:0:0:1", access.Read, false, ByRule},
		{"DENY alice READ TOPIC secret 192.0.2.1; ALLOW * ALL TOPIC * ::1", access.Read, true, ByRule},
		{"DENY * ALL TOPIC * fd00::/8; DENY * ALL TOPIC * 0.0.0.0/0; ALLOW * ALL TOPIC * ::/64", access.Read, true, ByRule},
		{"ALLOW alice READ TOPIC secret localhost", access.Read, false, NoRuleMatches},
		{"DENY alice READ TOPIC secret; ALLOW alice WRITE TOPIC secret", access.Describe, true, ByRule},
		{"ALLOW alice ALTER_CONFIGS TOPIC secret", access.DescribeConfigs, true, ByRule},
		{"ALLOW alice ALTER_CONFIGS TOPIC secret; ALLOW alice CREATE TOPIC secret", access.Describe, false, NoRuleMatches},
	} {
		img, policy := imageOf(test.rules), Policy{Enabled: true}
		got := policy.Explain(slices.Collect(img.ACLs()), alice, test.op, Topic("secret"))
		last := apitest.Rule(test.rules[strings.LastIndex(test.rules, ";")+1:])
		if got.Allowed != test.allowed || got.Reason != test.reason || got.Reason == ByRule && *got.Rule != last {
			t.Errorf("%s: %t, since %s", test.rules, got.Allowed, got)
		}
		policy.AllowWithoutACL = true
		if got := policy.Decide(img, alice, test.op, Topic("secret")); got.Allowed != (test.allowed || test.reason == NoACL) {
			t.Errorf("%s, open without ACLs: %s", test.rules, got)
		}
		policy.SuperUsers = []string{alice.Principal}
		if got := policy.Decide(img, alice, test.op, Topic("secret")); !got.Allowed {
			t.Errorf("%s, as a super user: %s", test.rules, got)
		}
	}
}

func TestAnUnknownAddressGainsNothing(t *testing.T) {
	for _, rules := range []string{"ALLOW * READ TOPIC a ::1", "ALLOW * READ TOPIC a; DENY * READ TOPIC a ::1"} {
		if (&Policy{Enabled: true}).Decide(imageOf(rules), audit.Who{Principal: "User:a"}, access.Read, Topic("a")).Allowed {
			t.Errorf("%s allows it", rules)
		}
	}
}

// Any DENY wins. Idempotent writes need one writable topic.
func TestSomeTopicMustRemainWritable(t *testing.T) {
	for rules, want := range map[string]bool{
		"": false, "ALLOW alice READ TOPIC a; ALLOW bob WRITE TOPIC a": false,
		"ALLOW alice WRITE TOPIC a":                                                     true,
		"ALLOW * ALL TOPIC a*; DENY alice WRITE TOPIC a":                                true,
		"ALLOW alice WRITE TOPIC *; DENY alice WRITE TOPIC a*":                          true,
		"ALLOW alice WRITE TOPIC ab*; ALLOW alice WRITE TOPIC a; DENY * WRITE TOPIC a*": false,
		"ALLOW alice WRITE TOPIC a; DENY alice ALL TOPIC *":                             false,
	} {
		if got := (&Policy{Enabled: true}).AllowsSome(imageOf(rules), alice, access.Write, access.Topic); got != want {
			t.Errorf("%s: %t", rules, got)
		}
	}
}

func TestTheAbsenceOfACLsAdmitsNoNode(t *testing.T) {
	policy := Policy{Enabled: true, AllowWithoutACL: true, SuperUsers: []string{"User:node"}}
	for rules, want := range map[string]bool{"": false, "ALLOW alice ALTER CLUSTER": false, "ALLOW alice CLUSTER_ACTION CLUSTER": true} {
		a := NewAuthorizer(policy, func() *image.Image { return imageOf(rules) }, nil)
		if a.AdmitsNode(alice) != want || !a.AdmitsNode(audit.Who{Principal: "User:node"}) {
			t.Errorf("wrong with the rules %q", rules)
		}
	}
}

type question struct {
	who   audit.Who
	topic access.Resource
}

// manyRules has, for each team, a prefix and 33 topics with three users each. Every second question is refused.
func manyRules(teams int) (img *image.Image, questions []question) {
	img = imageOf("ALLOW monitor DESCRIBE TOPIC *")
	for team := range teams {
		img = img.WithACL(apitest.Rule(fmt.Sprintf("ALLOW owner-%d ALL TOPIC team-%[1]d.*", team)))
		for i := range 99 {
			rule := apitest.Rule(fmt.Sprintf("ALLOW service-%d-%d READ TOPIC team-%[1]d.events-%[3]d %s", team, i, i/3, []string{"*", "192.0.2.1"}[i%2]))
			img = img.WithACL(rule)
			if i == team%99 {
				questions = append(questions, question{audit.Who{Principal: rule.Principal, Address: alice.Address}, rule.Resource})
			}
		}
	}
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(questions), reflect.Swapper(questions))
	return img, questions
}

func TestADecisionDoesNotAllocate(t *testing.T) {
	img, questions := manyRules(4)
	a := NewAuthorizer(Policy{Enabled: true}, func() *image.Image { return img }, nil)
	if allocations := testing.AllocsPerRun(10, func() {
		for _, q := range questions {
			a.Decide(q.who, access.Read, q.topic)
		}
		a.Authorize(audit.Who{Principal: "User:monitor"}, access.Describe, Topic("a"), "Metadata")
	}); allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func BenchmarkWith100000Rules(b *testing.B) {
	img, questions := manyRules(1000)
	for _, clients := range []int{1, 100, 1000} { // in turn: the more, the less of the index is in the processor's cache
		b.Run(fmt.Sprintf("decide for %d clients", clients), func(b *testing.B) {
			policy := Policy{Enabled: true, SuperUsers: []string{"User:admin", "User:broker"}}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				q := &questions[i%clients]
				policy.Decide(img, q.who, access.Read, q.topic)
			}
		})
	}
	b.Run("add one", func(b *testing.B) {
		rule := apitest.Rule("ALLOW new READ TOPIC team-500.events-7")
		b.ReportAllocs()
		for b.Loop() {
			img.WithACL(rule)
		}
	})
}
