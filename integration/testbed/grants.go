package testbed

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Grant is the ACL, the credential or the quota of a user.
type Grant struct{ Kind, User string }

// GrantKinds returns the values of Grant.Kind.
func GrantKinds() []string { return []string{"ACL", "credential", "quota"} }

const grantTimeout = 30 * time.Second

// Grants says whether a grant must exist, if its last change was acknowledged.
type Grants map[Grant]bool

// Change adds a grant, or removes it if it exists.
func (known Grants) Change(broker kmsg.Requestor, g Grant) error {
	ctx, cancel := context.WithTimeout(context.Background(), grantTimeout)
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

func (g Grant) request(removes bool) kmsg.Request {
	principal := "User:" + g.User
	switch {
	case g.Kind == "quota":
		return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &g.User}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1000, Remove: removes}},
		}}}
	case g.Kind == "credential" && removes:
		return &kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: g.User, Mechanism: 1}},
		}
	case g.Kind == "credential":
		return &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
			Name: g.User, Mechanism: 1, Iterations: 4096, Salt: make([]byte, 16), SaltedPassword: make([]byte, 32),
		}}}
	case removes:
		return &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Principal: &principal,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
		}}}
	}
	return &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "guarded",
		ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: principal, Host: "*",
		Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeDeny,
	}}}
}

// Compare returns an error if a broker disagrees about a known grant.
func (known Grants) Compare(broker kmsg.Requestor) error {
	ctx, cancel := context.WithTimeout(context.Background(), grantTimeout)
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
	found := Grants{}
	for _, resource := range acls.Resources {
		for _, acl := range resource.ACLs {
			found[Grant{"ACL", strings.TrimPrefix(acl.Principal, "User:")}] = true
		}
	}
	for _, user := range users.Results {
		found[Grant{"credential", user.User}] = true
	}
	for _, entry := range quotas.Entries {
		found[Grant{"quota", *entry.Entity[0].Name}] = true
	}
	for _, g := range slices.SortedFunc(maps.Keys(known), func(a, b Grant) int { return cmp.Compare(a.User, b.User) }) {
		if found[g] != known[g] {
			return fmt.Errorf("it has the %s of %s: %t, want %t", g.Kind, g.User, found[g], known[g])
		}
	}
	return nil
}
