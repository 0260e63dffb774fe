package source

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/security/access"
)

// ACLs returns all ACLs, without validating them. A source without an authorizer returns kafka.SecurityDisabled.
func (c *Client) ACLs(ctx context.Context) ([]access.ACL, error) {
	response, err := callAt[*kmsg.DescribeACLsResponse](ctx, c, AnyBroker, &kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}, 3)
	if err != nil {
		return nil, err
	}
	var acls []access.ACL
	for _, resource := range response.Resources {
		for _, one := range resource.ACLs {
			acls = append(acls, access.ACL{
				Resource: access.Resource{Type: access.ResourceType(resource.ResourceType), Name: resource.ResourceName},
				Pattern:  access.PatternType(resource.ResourcePatternType), Principal: one.Principal, Host: one.Host,
				Operation: access.Operation(one.Operation), Permission: access.Permission(one.PermissionType),
			})
		}
	}
	return acls, errorOf(response.ErrorCode)
}

// Quotas returns all client quotas, and requires Kafka 2.6. A quota with an unknown key or entity type is included, but
// its Validate method fails.
func (c *Client) Quotas(ctx context.Context) ([]access.Quota, error) {
	response, err := callAt[*kmsg.DescribeClientQuotasResponse](ctx, c, AnyBroker, &kmsg.DescribeClientQuotasRequest{}, 1)
	if err != nil {
		return nil, err
	}
	var quotas []access.Quota
	for _, entry := range response.Entries {
		for _, value := range entry.Values {
			key, _ := access.ParseQuotaKey(value.Key)
			quotas = append(quotas, access.Quota{Entity: entityOf(entry.Entity), Key: key, Value: value.Value})
		}
	}
	return quotas, errorOf(response.ErrorCode)
}

func entityOf(parts []kmsg.DescribeClientQuotasResponseEntryEntity) (entity access.Entity) {
	types := access.EntityTypes()
	for _, part := range parts {
		switch at := slices.Index(types[:], part.Type); {
		case at < 0:
			return access.Entity{}
		case part.Name == nil:
			*entity.Names()[at] = access.Default()
		default:
			*entity.Names()[at] = access.Named(*part.Name)
		}
	}
	return entity
}

// Users lists the SCRAM credentials. It requires Kafka 2.7.
func (c *Client) Users(ctx context.Context) ([]access.CredentialID, error) {
	request := &kmsg.DescribeUserSCRAMCredentialsRequest{}
	response, err := callAt[*kmsg.DescribeUserSCRAMCredentialsResponse](ctx, c, AnyBroker, request, 0)
	if err != nil {
		return nil, err
	}
	var users []access.CredentialID
	for _, user := range response.Results {
		for _, credential := range user.CredentialInfos {
			users = append(users, access.CredentialID{User: user.User, Mechanism: access.Mechanism(credential.Mechanism)})
		}
	}
	return users, errorOf(response.ErrorCode)
}
