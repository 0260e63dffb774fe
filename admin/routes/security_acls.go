package routes

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/security/access"
)

func shownACL(rule access.ACL) view.ACL {
	return view.ACL{
		Principal: rule.Principal, Host: rule.Host, Permission: rule.Permission.String(), Operation: rule.Operation.String(),
		ResourceType: rule.Resource.Type.String(), Pattern: rule.Pattern.String(), Resource: rule.Resource.Name,
	}
}

// upTo lists the numbers from first to last.
func upTo[T ~int8](first, last T) (all []T) {
	for one := first; one <= last; one++ {
		all = append(all, one)
	}
	return all
}

func parseResource(kind, name string) (resource access.Resource, err error) {
	resource.Type, err = access.ParseName(kind, upTo(access.Topic, access.User))
	resource.Name = name
	if resource.Type == access.Cluster && name == "" {
		resource.Name = access.ClusterName
	}
	return resource, err
}

func parseACL(shown *view.ACL) (access.ACL, error) {
	rule := access.ACL{Principal: access.PrincipalOf(shown.Principal), Host: cmp.Or(shown.Host, access.Wildcard)}
	var errs [4]error
	rule.Resource, errs[0] = parseResource(shown.ResourceType, shown.Resource)
	rule.Operation, errs[1] = access.ParseName(shown.Operation, upTo(access.All, access.TwoPhaseCommit))
	rule.Pattern, errs[2] = access.ParseName(cmp.Or(shown.Pattern, "literal"), upTo(access.Literal, access.Prefixed))
	rule.Permission, errs[3] = access.ParseName(cmp.Or(shown.Permission, "allow"), upTo(access.Deny, access.Allow))
	if shown.Principal == "" {
		return rule, call.Reject(http.StatusBadRequest, "an ACL needs a principal, such as User:alice")
	}
	if err := cmp.Or(errs[:]...); err != nil {
		return rule, err
	}
	return rule, rule.Validate()
}

// touching returns a filter for the ACLs that apply to a resource.
func touching(resource access.Resource) access.Filter {
	filter := access.Filter{
		Type: resource.Type, Pattern: access.Match, Operation: access.AnyOperation, Permission: access.AnyPermission,
	}
	if resource.Name != "" {
		filter.Name = &resource.Name
	}
	return filter
}

func (a *Security) acls(r *http.Request, c *call.Caller) (shown view.ACLs, err error) {
	if err := c.Need(access.Describe, acl.Cluster()); err != nil {
		return shown, err
	}
	query, fits := r.URL.Query(), call.Search(r)
	resource := access.Resource{Type: access.AnyResource, Name: query.Get("resource")}
	if kind := query.Get("resource_type"); kind != "" {
		if resource, err = parseResource(kind, resource.Name); err != nil {
			return shown, err
		}
	}
	principal := query.Get("principal")
	for rule := range a.Cluster.Image().FindACLs(touching(resource)) {
		if (principal == "" || rule.Principal == access.PrincipalOf(principal) || rule.Principal == access.Everybody) &&
			(fits(rule.Principal) || fits(rule.Resource.Name)) {
			shown.ACLs = append(shown.ACLs, shownACL(rule))
		}
	}
	slices.SortStableFunc(shown.ACLs, func(a, b view.ACL) int {
		return cmp.Or(strings.Compare(a.ResourceType, b.ResourceType), strings.Compare(a.Resource, b.Resource),
			strings.Compare(a.Principal, b.Principal), strings.Compare(a.Operation, b.Operation))
	})
	shown.Authorizer, shown.SuperUsers = a.Authorizer != nil, []string{}
	if c.May(access.DescribeConfigs, acl.Cluster()) { // super.users is a broker setting
		shown.SuperUsers = append(shown.SuperUsers, a.Authorizer.Policy().SuperUsers...)
	}
	shown.Alter = call.Unless(c.Change(access.Alter, acl.Cluster()), a.Authorizer == nil, noAuthorizer)
	shown.ACLs, shown.Page, err = call.List(r, shown.ACLs, call.Orders[view.ACL]{
		"principal": call.ByText(func(rule view.ACL) string { return rule.Principal }),
		"resource":  call.ByText(func(rule view.ACL) string { return rule.Resource }),
	}, "principal")
	return shown, err
}

const noAuthorizer = "No authorizer is configured, so all operations are allowed: set authorizer.class.name to " +
	"enable ACLs."

// maxTopicACLs limits the ACLs listed for a topic, because that response is not paginated.
const maxTopicACLs = 1000

func (a *Security) ofTopic(r *http.Request, c *call.Caller) (view.TopicACLs, error) {
	if err := c.Need(access.Describe, acl.Cluster()); err != nil {
		return view.TopicACLs{}, err
	}
	shown := view.TopicACLs{Authorizer: a.Authorizer != nil, ACLs: []view.TopicACL{}}
	for rule := range a.Cluster.Image().FindACLs(touching(acl.Topic(r.PathValue("topic")))) {
		why := "it matches the topic's name"
		if rule.Pattern == access.Prefixed {
			why = "the name starts with " + rule.Resource.Name
		} else if rule.Resource.Name == access.Wildcard {
			why = "it applies to all topics"
		}
		shown.ACLs = append(shown.ACLs, view.TopicACL{ACL: shownACL(rule), Why: why})
	}
	switch shown.Otherwise = "Access is denied unless an ACL allows it, except for super users."; {
	case a.Authorizer == nil:
		shown.Otherwise = noAuthorizer
	case len(shown.ACLs) == 0 && a.Authorizer.Policy().AllowWithoutACL:
		shown.Otherwise = "All users can access the topic until it has an ACL, because allow.everyone.if.no.acl.found is " +
			"true."
	case len(shown.ACLs) > maxTopicACLs:
		shown.Otherwise += fmt.Sprintf(" Showing %d of %d ACLs: see the full list for the rest.", maxTopicACLs,
			len(shown.ACLs))
	}
	shown.ACLs = shown.ACLs[:min(len(shown.ACLs), maxTopicACLs)]
	return shown, nil
}

// check evaluates a permission with this node's authorizer. ALL is allowed if every individual operation is.
func (a *Security) check(r *http.Request, c *call.Caller) (shown view.ACLDecision, err error) {
	if err := c.Need(access.Describe, acl.Cluster()); err != nil {
		return shown, err
	}
	query := r.URL.Query()
	asked, err := parseACL(&view.ACL{
		Principal: query.Get("principal"), Operation: query.Get("operation"), ResourceType: query.Get("resource_type"),
		Resource: query.Get("resource"),
	})
	if err != nil {
		return shown, err
	}
	address, err := netip.ParseAddr(query.Get("host"))
	if host := query.Get("host"); err != nil && host != "" {
		return shown, call.Reject(http.StatusBadRequest, "host=%q is not an IP address", host)
	}
	operations := []access.Operation{asked.Operation}
	if parts := access.OperationsOn(asked.Resource.Type); asked.Operation == access.All && parts != nil {
		operations = parts
	}
	var decision acl.Decision
	for _, operation := range operations {
		who := audit.Who{Principal: asked.Principal, Address: address.Unmap()}
		if decision = a.Authorizer.Decide(who, operation, asked.Resource); !decision.Allowed {
			if len(operations) > 1 {
				shown.Reason = operation.String() + ": "
			}
			break
		}
	}
	shown.Allowed, shown.Reason = decision.Allowed, shown.Reason+decision.String()
	if decision.Rule != nil {
		shown.Rule = new(shownACL(*decision.Rule))
	}
	return shown, nil
}

func readACLs(r *http.Request, c *call.Caller) (rules []access.ACL, err error) {
	if err := c.Need(access.Alter, acl.Cluster()); err != nil {
		return nil, err
	}
	var asked view.ACLChange
	if err := call.Read(r, &asked); err != nil {
		return nil, err
	}
	if len(asked.ACLs) == 0 {
		return nil, call.Reject(http.StatusBadRequest, `the request names no ACL: send {"acls":[…]}`)
	}
	rules = make([]access.ACL, len(asked.ACLs))
	for i := range asked.ACLs {
		if rules[i], err = parseACL(&asked.ACLs[i]); err != nil {
			return nil, err
		}
	}
	return rules, nil
}

func addACLs(r *http.Request, c *call.Caller) (done view.Done, err error) {
	rules, err := readACLs(r, c)
	if err != nil {
		return done, err
	}
	request := kmsg.NewPtrCreateACLsRequest()
	for _, rule := range rules {
		if err := rule.CheckMatches(); err != nil {
			return done, call.Reject(http.StatusBadRequest, "%w", err)
		}
		request.Creations = append(request.Creations, kmsg.CreateACLsRequestCreation{
			Principal: rule.Principal, Host: rule.Host, PermissionType: kmsg.ACLPermissionType(rule.Permission),
			Operation: kmsg.ACLOperation(rule.Operation), ResourceType: kmsg.ACLResourceType(rule.Resource.Type),
			ResourcePatternType: kmsg.ACLResourcePatternType(rule.Pattern), ResourceName: rule.Resource.Name,
		})
	}
	response, err := call.Ask[*kmsg.CreateACLsResponse](r.Context(), c, c.Here(), 3, request)
	if err != nil {
		return done, err
	}
	for _, result := range response.Results {
		if err := call.KafkaError(result.ErrorCode, result.ErrorMessage); err != nil {
			return done, err
		}
	}
	return call.Done("ACLs added: %d.", len(rules))
}

func removeACLs(r *http.Request, c *call.Caller) (done view.Done, err error) {
	rules, err := readACLs(r, c)
	if err != nil {
		return done, err
	}
	request := kmsg.NewPtrDeleteACLsRequest()
	for _, rule := range rules {
		request.Filters = append(request.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceName: &rule.Resource.Name, Principal: &rule.Principal, Host: &rule.Host,
			ResourceType: kmsg.ACLResourceType(rule.Resource.Type), Operation: kmsg.ACLOperation(rule.Operation),
			ResourcePatternType: kmsg.ACLResourcePatternType(rule.Pattern),
			PermissionType:      kmsg.ACLPermissionType(rule.Permission),
		})
	}
	response, err := call.Ask[*kmsg.DeleteACLsResponse](r.Context(), c, c.Here(), 3, request)
	if err != nil {
		return done, err
	}
	removed := 0
	for _, result := range response.Results {
		err, removed = cmp.Or(err, call.KafkaError(result.ErrorCode, result.ErrorMessage)), removed+len(result.MatchingACLs)
		for _, match := range result.MatchingACLs {
			err = cmp.Or(err, call.KafkaError(match.ErrorCode, match.ErrorMessage))
		}
	}
	if err == nil && removed == 0 {
		err = call.Reject(http.StatusNotFound, "no such ACL: specify it exactly as it is listed")
	}
	if err != nil {
		return done, err
	}
	return call.Done("ACLs removed: %d.", removed)
}
