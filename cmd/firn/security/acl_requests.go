package security

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/security/access"
)

// describeACLs lists the ACLs that match the resources by name, prefix or wildcard, or all ACLs if resources is empty.
func describeACLs(client *cli.Session, resources []access.Resource) (found []access.ACL, err error) {
	if len(resources) == 0 {
		resources = []access.Resource{{Type: access.AnyResource}}
	}
	for _, resource := range resources {
		request := kmsg.NewPtrDescribeACLsRequest()
		request.ResourceType = kmsg.ACLResourceType(resource.Type)
		request.ResourcePatternType = kmsg.ACLResourcePatternTypeAny
		request.Operation, request.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
		if resource.Type != access.AnyResource {
			request.ResourceName, request.ResourcePatternType = &resource.Name, kmsg.ACLResourcePatternTypeMatch
		}
		response, err := request.RequestWith(client.Ctx, client)
		if err == nil {
			err = cli.ResponseError(response.ErrorCode, response.ErrorMessage)
		}
		if err != nil {
			return nil, fmt.Errorf("list ACLs: %w", err)
		}
		for _, on := range response.Resources {
			for _, entry := range on.ACLs {
				found = append(found, access.ACL{
					Resource: access.Resource{Type: access.ResourceType(on.ResourceType), Name: on.ResourceName},
					Pattern:  access.PatternType(on.ResourcePatternType), Principal: entry.Principal, Host: entry.Host,
					Operation: access.Operation(entry.Operation), Permission: access.Permission(entry.PermissionType),
				})
			}
		}
	}
	return found, nil
}

// create adds ACLs and returns the ones that were added.
func create(client *cli.Session, wanted []access.ACL) (*rules, error) {
	request := kmsg.NewPtrCreateACLsRequest()
	for _, a := range wanted {
		request.Creations = append(request.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(a.Resource.Type), ResourceName: a.Resource.Name,
			ResourcePatternType: kmsg.ACLResourcePatternType(a.Pattern), Principal: a.Principal, Host: a.Host,
			Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission),
		})
	}
	response, err := request.RequestWith(client.Ctx, client)
	if err == nil {
		err = cli.RequireInResponse(len(response.Results) == len(wanted))
	}
	if err != nil {
		return nil, fmt.Errorf("add ACLs: %w", err)
	}
	var done []access.ACL
	var failed []error
	for i, result := range response.Results {
		if err := cli.ResponseError(result.ErrorCode, result.ErrorMessage); err != nil {
			failed = append(failed, fmt.Errorf("add %s: %w", wanted[i], err))
		} else {
			done = append(done, wanted[i])
		}
	}
	return outcome(done, failed)
}

// remove deletes exactly the named ACLs and returns the ones that existed.
func remove(client *cli.Session, named []access.ACL) (*rules, error) {
	request := kmsg.NewPtrDeleteACLsRequest()
	for _, a := range named {
		request.Filters = append(request.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: kmsg.ACLResourceType(a.Resource.Type), ResourceName: &a.Resource.Name,
			ResourcePatternType: kmsg.ACLResourcePatternType(a.Pattern), Principal: &a.Principal, Host: &a.Host,
			Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission),
		})
	}
	response, err := request.RequestWith(client.Ctx, client)
	if err == nil {
		err = cli.RequireInResponse(len(response.Results) == len(named))
	}
	if err != nil {
		return nil, fmt.Errorf("remove ACLs: %w", err)
	}
	var done []access.ACL
	var failed []error
	for i, result := range response.Results {
		err := cli.ResponseError(result.ErrorCode, result.ErrorMessage)
		for _, match := range result.MatchingACLs {
			err = errors.Join(err, cli.ResponseError(match.ErrorCode, match.ErrorMessage))
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("remove %s: %w", named[i], err))
		} else if len(result.MatchingACLs) > 0 {
			done = append(done, named[i])
		}
	}
	return outcome(done, failed)
}

func outcome(done []access.ACL, failed []error) (*rules, error) {
	switch {
	case len(done) > 0:
		return shownACL(done), cli.Failures("ACL", len(done)+len(failed), failed)
	case len(failed) > 0:
		return nil, failed[0]
	}
	return nil, errors.New("no such ACL: see `firn acl list`, and check --prefix, --deny and --host")
}
