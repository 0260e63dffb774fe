package apitest

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// Rule parses an ACL such as "ALLOW alice READ TOPIC orders", optionally followed by a host. The name * matches all
// resources, and a longer name that ends in * is a prefix. The cluster needs no name. It panics on invalid input.
func Rule(text string) access.ACL {
	words := strings.Fields(text)
	rule := access.ACL{
		Permission: named[access.Permission](words[0]), Principal: "User:" + words[1], Host: access.Wildcard,
		Operation: named[access.Operation](words[2]), Pattern: access.Literal,
		Resource: access.Resource{Type: named[access.ResourceType](words[3]), Name: access.ClusterName},
	}
	if len(words) > 4 {
		rule.Resource.Name = words[4]
	}
	if len(words) > 5 {
		rule.Host = words[5]
	}
	if prefix, found := strings.CutSuffix(rule.Resource.Name, "*"); found && prefix != "" {
		rule.Resource.Name, rule.Pattern = prefix, access.Prefixed
	}
	return rule
}

func named[T interface {
	~int8
	String() string
}](word string) T {
	for value := T(0); value < 32; value++ {
		if value.String() == word {
			return value
		}
	}
	panic("unknown word in a rule: " + word)
}

// CreateACLs returns a request that creates rules, given in the syntax of Rule.
func CreateACLs(rules ...string) *kmsg.CreateACLsRequest {
	request := kmsg.NewPtrCreateACLsRequest()
	for _, text := range rules {
		rule := Rule(text)
		request.Creations = append(request.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(rule.Resource.Type), ResourceName: rule.Resource.Name,
			ResourcePatternType: kmsg.ACLResourcePatternType(rule.Pattern), Principal: rule.Principal, Host: rule.Host,
			Operation: kmsg.ACLOperation(rule.Operation), PermissionType: kmsg.ACLPermissionType(rule.Permission),
		})
	}
	return request
}

// DeleteACLs returns a request that deletes rules, given in the syntax of Rule.
func DeleteACLs(rules ...string) *kmsg.DeleteACLsRequest {
	request := kmsg.NewPtrDeleteACLsRequest()
	for _, one := range CreateACLs(rules...).Creations {
		request.Filters = append(request.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: one.ResourceType, ResourceName: &one.ResourceName, ResourcePatternType: one.ResourcePatternType,
			Principal: &one.Principal, Host: &one.Host, Operation: one.Operation, PermissionType: one.PermissionType,
		})
	}
	return request
}

// Denials returns the authorization failures among a response's Errors.
func Denials(response kmsg.Response) []kafka.Errno {
	return slices.DeleteFunc(Errors(response), func(code kafka.Errno) bool {
		return !strings.HasSuffix(code.Name(), "_AUTHORIZATION_FAILED")
	})
}
