package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// accessRules adds and removes ACLs, credentials and quotas through any broker. It never repeats a request, since one
// without a response may act at any later time. At the end every broker knows what was acknowledged.
func accessRules(a *actor) {
	a.set("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
	known := grants{}
	a.work(func(a *actor) {
		client := a.client(kgo.RequestRetries(0))
		defer client.Close()
		var given []grant
		for number := 0; !a.over(); number++ {
			g := grant{oneOf(a.random, grantKinds...), fmt.Sprint("user-", number)}
			if len(given) > 0 && a.random.IntN(3) == 0 {
				at := a.random.IntN(len(given))
				g = given[at]
				given = slices.Delete(given, at, at+1)
			}
			err := known.change(client.Broker(oneOf(a.random, a.brokers()...).id), g)
			if a.tracef("changed the %s of %s: %v", g.kind, g.user, err); err == nil && known[g] {
				given = append(given, g)
			}
			time.Sleep(upTo(a.random, 2*time.Second))
		}
	})
	a.on(checking, func(a *actor) {
		client := a.client()
		defer client.Close()
		for _, n := range a.brokers() {
			a.within(time.Minute, n.host()+" knows all grants", func() error { return known.compare(client.Broker(n.id)) })
		}
	})
}

// grant is the ACL, the credential or the quota of a user.
type grant struct{ kind, user string }

var grantKinds = []string{"ACL", "credential", "quota"}

// grants says whether a grant must exist, if its last change was acknowledged.
type grants map[grant]bool

// change adds a grant, or removes it if it exists.
func (known grants) change(broker kmsg.Requestor, g grant) error {
	ctx, cancel := request()
	defer cancel()
	there := known[g]
	delete(known, g)
	response, err := broker.Request(ctx, g.request(there))
	if err != nil {
		return err
	}
	var code int16
	switch response := response.(type) {
	case *kmsg.CreateACLsResponse:
		code = response.Results[0].ErrorCode
	case *kmsg.DeleteACLsResponse:
		code = response.Results[0].ErrorCode
		for _, matched := range response.Results[0].MatchingACLs {
			code = cmp.Or(code, matched.ErrorCode)
		}
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		code = response.Results[0].ErrorCode
	case *kmsg.AlterClientQuotasResponse:
		code = response.Entries[0].ErrorCode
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
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "guarded", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: principal, Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeDeny,
	}}}
}

func (known grants) compare(broker kmsg.Requestor) error {
	ctx, cancel := request()
	defer cancel()
	all := kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	acls, aclErr := all.RequestWith(ctx, broker)
	users, userErr := new(kmsg.DescribeUserSCRAMCredentialsRequest).RequestWith(ctx, broker)
	quotas, quotaErr := new(kmsg.DescribeClientQuotasRequest).RequestWith(ctx, broker)
	if err := cmp.Or(aclErr, userErr, quotaErr); err != nil {
		return err
	}
	found := grants{}
	for _, resource := range acls.Resources {
		for _, acl := range resource.ACLs {
			found[grant{"ACL", strings.TrimPrefix(acl.Principal, "User:")}] = true
		}
	}
	for _, user := range users.Results {
		found[grant{"credential", user.User}] = true
	}
	for _, entry := range quotas.Entries {
		found[grant{"quota", *entry.Entity[0].Name}] = true
	}
	for _, g := range slices.SortedFunc(maps.Keys(known), func(a, b grant) int { return cmp.Compare(a.user, b.user) }) {
		if found[g] != known[g] {
			return fmt.Errorf("it has the %s of %s: %t, want %t", g.kind, g.user, found[g], known[g])
		}
	}
	return nil
}
