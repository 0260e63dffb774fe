package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// errNoAuthorizer is the error for ACL requests without an authorizer, as in Kafka. Tools that list ACLs at startup
// recognize it and continue.
var errNoAuthorizer = fmt.Errorf("no authorizer is configured on this broker, so all operations are allowed: %w",
	kafka.SecurityDisabled)

// describeACLs serves DescribeAcls v1–v3. It first tries to catch up with the metadata, so that the response includes
// changes that other brokers have acknowledged.
func (h *Handlers) describeACLs(req *wire.Request, request *kmsg.DescribeACLsRequest) wire.Reply {
	if h.caller(req).unchecked() {
		return rejected(req, request, errNoAuthorizer)
	}
	filter := aclFilter(&kmsg.DeleteACLsRequestFilter{
		ResourceType: request.ResourceType, ResourceName: request.ResourceName,
		ResourcePatternType: request.ResourcePatternType, Principal: request.Principal, Host: request.Host,
		Operation: request.Operation, PermissionType: request.PermissionType,
	})
	if err := filter.Validate(); err != nil {
		return rejected(req, request, err)
	}
	h.catchUp(req.Conn)
	resp := kmsg.NewPtrDescribeACLsResponse()
	resp.ErrorMessage = new(string) // empty on success, as in Kafka
	var last access.ACL
	for rule := range h.options.Metadata.Image().FindACLs(filter) {
		if rule.Resource != last.Resource || rule.Pattern != last.Pattern {
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
				ResourceType: kmsg.ACLResourceType(rule.Resource.Type), ResourceName: rule.Resource.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(rule.Pattern),
			})
		}
		resource := &resp.Resources[len(resp.Resources)-1]
		resource.ACLs = append(resource.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: rule.Principal, Host: rule.Host,
			Operation: kmsg.ACLOperation(rule.Operation), PermissionType: kmsg.ACLPermissionType(rule.Permission),
		})
		last = rule
	}
	return now(req, resp)
}

func aclFilter(asked *kmsg.DeleteACLsRequestFilter) access.Filter {
	return access.Filter{
		Type: access.ResourceType(asked.ResourceType), Name: asked.ResourceName,
		Pattern: access.PatternType(asked.ResourcePatternType), Principal: asked.Principal, Host: asked.Host,
		Operation: access.Operation(asked.Operation), Permission: access.Permission(asked.PermissionType),
	}
}

// createACLs serves CreateAcls v1–v3. The valid ACLs of a request take effect atomically.
func (h *Handlers) createACLs(req *wire.Request, request *kmsg.CreateACLsRequest) wire.Reply {
	c := h.caller(req)
	if c.unchecked() {
		return rejected(req, request, errNoAuthorizer)
	}
	if err := checkAllEnforce(h.options.Metadata.Image()); err != nil {
		return rejected(req, request, err)
	}
	return later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		var change command.AlterACLs
		invalid := make([]error, len(request.Creations))
		for i := range request.Creations {
			rule := createdACL(&request.Creations[i])
			invalid[i] = rule.Validate()
			if invalid[i] == nil {
				invalid[i] = acl.CheckHost(rule.Host)
			}
			if invalid[i] == nil {
				change.Add = append(change.Add, rule)
			}
		}
		failed := h.alterACLs(ctx, c.who, change)
		resp := kmsg.NewPtrCreateACLsResponse()
		for _, err := range invalid {
			result := kmsg.NewCreateACLsResponseResult()
			result.ErrorCode, result.ErrorMessage = fail(cmp.Or(err, failed))
			resp.Results = append(resp.Results, result)
		}
		return resp
	})
}

// checkAllEnforce rejects a cluster's first ACL while a node would ignore it. Afterwards such a node does not start.
func checkAllEnforce(img *image.Image) error {
	if img.ACLCount() > 0 {
		return nil
	}
	for _, node := range img.Settings().Nodes {
		if _, set := node.Static["authorizer.class.name"]; node.Static != nil && !set {
			return fmt.Errorf("node %d would not enforce ACLs: set authorizer.class.name there, and restart it: %w", node.ID,
				kafka.SecurityDisabled)
		}
	}
	return nil
}

func createdACL(asked *kmsg.CreateACLsRequestCreation) access.ACL {
	return access.ACL{
		Resource: access.Resource{Type: access.ResourceType(asked.ResourceType), Name: asked.ResourceName},
		Pattern:  access.PatternType(asked.ResourcePatternType), Principal: asked.Principal, Host: asked.Host,
		Operation: access.Operation(asked.Operation), Permission: access.Permission(asked.PermissionType),
	}
}

// deleteACLs serves DeleteAcls v1–v3. An ACL that several filters match is listed with each.
func (h *Handlers) deleteACLs(req *wire.Request, request *kmsg.DeleteACLsRequest) wire.Reply {
	c := h.caller(req)
	if c.unchecked() {
		return rejected(req, request, errNoAuthorizer)
	}
	return later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		// Catch up first: a newly elected controller may not yet have applied the creation of an ACL that the filters match.
		if err := h.options.Metadata.CatchUp(ctx); err != nil {
			return rejection(request, commitError(err))
		}
		resp, matched, err := matchACLs(h.options.Metadata.Image(), request.Filters)
		if err == nil {
			err = h.alterACLs(ctx, c.who, command.AlterACLs{Remove: matched})
		}
		if err != nil {
			return rejection(request, err)
		}
		return resp
	})
}

// matchACLs returns a response with each filter's matches, and the distinct matching ACLs.
func matchACLs(img *image.Image, filters []kmsg.DeleteACLsRequestFilter) (
	resp *kmsg.DeleteACLsResponse, matched []access.ACL, err error,
) {
	resp = &kmsg.DeleteACLsResponse{Results: make([]kmsg.DeleteACLsResponseResult, len(filters))}
	seen, listed := map[access.ACL]bool{}, 0
	for i := range filters {
		filter, result := aclFilter(&filters[i]), &resp.Results[i]
		if result.ErrorCode, result.ErrorMessage = fail(filter.Validate()); result.ErrorCode != 0 {
			continue
		}
		before := listed
		for range img.FindACLs(filter) {
			listed++
			if listed > command.MaxAccessChanges {
				return nil, nil, fmt.Errorf("the filters match more than %d ACLs, so none was deleted: use narrower filters: %w",
					command.MaxAccessChanges, kafka.InvalidRequest)
			}
		}
		if listed == before {
			continue
		}
		matched, result.MatchingACLs = slices.Grow(matched, listed-before), slices.Grow(result.MatchingACLs, listed-before)
		for rule := range img.FindACLs(filter) {
			if !seen[rule] {
				seen[rule], matched = true, append(matched, rule)
			}
			result.MatchingACLs = append(result.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
				ResourceType: kmsg.ACLResourceType(rule.Resource.Type), ResourceName: rule.Resource.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(rule.Pattern), Principal: rule.Principal, Host: rule.Host,
				Operation: kmsg.ACLOperation(rule.Operation), PermissionType: kmsg.ACLPermissionType(rule.Permission),
			})
		}
	}
	return resp, matched, nil
}

func (h *Handlers) alterACLs(ctx context.Context, who audit.Who, change command.AlterACLs) error {
	if len(change.Add)+len(change.Remove) == 0 {
		return nil
	}
	_, err := h.options.Metadata.Propose(ctx, change)
	err = commitError(err)
	for _, rule := range change.Remove {
		h.auditChange(who, err, "ACL deleted", "acl", rule.String())
	}
	for _, rule := range change.Add {
		h.auditChange(who, err, "ACL created", "acl", rule.String())
	}
	return err
}
