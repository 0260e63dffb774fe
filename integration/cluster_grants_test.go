//go:build integration

package integration

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// storingACLs adds the settings under which a cluster takes ACLs, and clients without a login may do everything.
func storingACLs(settings ...string) []string {
	return append(settings, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS")
}

// grant is the ACL, the credential or the quota of a user.
type grant struct{ kind, user string }

var grantKinds = []string{"ACL", "credential", "quota"}

// grants tells of each grant whose last change was answered whether it has to be there.
type grants map[grant]bool

// change gives a grant, or takes it back if it is there.
func (known grants) change(broker kmsg.Requestor, g grant) error {
	ctx, cancel := patient()
	defer cancel()
	there := known[g]
	delete(known, g)
	answer, err := broker.Request(ctx, g.request(there))
	if err != nil {
		return err
	}
	var code int16
	switch answer := answer.(type) {
	case *kmsg.CreateACLsResponse:
		code = answer.Results[0].ErrorCode
	case *kmsg.DeleteACLsResponse:
		code = answer.Results[0].ErrorCode
		for _, matched := range answer.Results[0].MatchingACLs {
			code = cmp.Or(code, matched.ErrorCode)
		}
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		code = answer.Results[0].ErrorCode
	case *kmsg.AlterClientQuotasResponse:
		code = answer.Entries[0].ErrorCode
	}
	if code == 0 {
		known[g] = !there
	}
	return kerr.ErrorForCode(code)
}

func (g grant) request(removes bool) kmsg.Request {
	principal := "User:" + g.user
	switch {
	case g.kind == "quota":
		return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &g.user}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1000, Remove: removes}},
		}}}
	case g.kind == "credential" && removes:
		return &kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: g.user, Mechanism: 1}},
		}
	case g.kind == "credential":
		return &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
			Name: g.user, Mechanism: 1, Iterations: 4096, Salt: make([]byte, 16), SaltedPassword: make([]byte, 32),
		}}}
	case removes:
		return &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Principal: &principal,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		}}}
	}
	return &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "events", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: principal, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeDeny,
	}}}
}

// grantOneOfEach gives a user an ACL, a credential and a quota.
func (c *cluster) grantOneOfEach() grants {
	known, client := grants{}, c.client()
	defer client.Close()
	for _, kind := range grantKinds {
		must(c.t, known.change(client, grant{kind, "first"}))
	}
	return known
}

// expectGrants asks each node that runs.
func (c *cluster) expectGrants(known grants) {
	c.t.Helper()
	client := c.client()
	defer client.Close()
	for _, id := range c.running() {
		ctx, broker, found := c.context(), client.Broker(id), grants{}
		acls := kmsg.DescribeACLsRequest{
			ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		}
		for _, resource := range try(acls.RequestWith(ctx, broker)).orFail(c.t).Resources {
			for _, acl := range resource.ACLs {
				found[grant{"ACL", strings.TrimPrefix(acl.Principal, "User:")}] = true
			}
		}
		for _, user := range try(new(kmsg.DescribeUserSCRAMCredentialsRequest).RequestWith(ctx, broker)).orFail(c.t).Results {
			found[grant{"credential", user.User}] = true
		}
		for _, entry := range try(new(kmsg.DescribeClientQuotasRequest).RequestWith(ctx, broker)).orFail(c.t).Entries {
			found[grant{"quota", *entry.Entity[0].Name}] = true
		}
		for g, want := range known {
			if found[g] != want {
				c.t.Errorf("node %d has the %s of %s: %t, want %t", id, g.kind, g.user, found[g], want)
			}
		}
	}
}
