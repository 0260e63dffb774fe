package api

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/quota"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
)

// describeClientQuotas serves DescribeClientQuotas v0–v1 (KIP-546).
func (h *Handlers) describeClientQuotas(req *wire.Request, request *kmsg.DescribeClientQuotasRequest) wire.Reply {
	resp := kmsg.NewPtrDescribeClientQuotasResponse()
	filter, err := parseQuotaFilter(request)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = fail(err)
		return now(req, resp)
	}
	h.catchUp(req.Conn) // the client may have changed a quota through another broker
	resp.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	resp.ErrorMessage = new(string) // empty on success, as in Kafka
	var last access.Entity
	for one := range h.options.Metadata.Image().Quotas() {
		if !filter.matches(one.Entity) {
			continue
		}
		if one.Entity != last {
			resp.Entries, last = append(resp.Entries, describedEntity(one.Entity)), one.Entity
		}
		entry := &resp.Entries[len(resp.Entries)-1]
		entry.Values = append(entry.Values,
			kmsg.DescribeClientQuotasResponseEntryValue{Key: one.Key.String(), Value: one.Value})
	}
	return now(req, resp)
}

// quotaFilter is the filter of a DescribeClientQuotas request. An entity must match every component of the filter.
type quotaFilter struct {
	entity  access.Entity
	anyName [3]bool // for each component, whether any name matches
	strict  bool    // reject entities with components that the filter omits
}

func parseQuotaFilter(request *kmsg.DescribeClientQuotasRequest) (quotaFilter, error) {
	f := quotaFilter{strict: request.Strict}
	for _, one := range request.Components {
		part, name := entityPart(one.EntityType, one.Match)
		switch {
		case one.EntityType == "":
			return f, fmt.Errorf("a filter component has no entity type: %w", kafka.InvalidRequest)
		case part < 0:
			return f, fmt.Errorf("unsupported quota entity type %q: %w", one.EntityType, kafka.UnsupportedVersion)
		case f.entity.Names()[part].Kind != access.NoName:
			return f, fmt.Errorf("the filter contains %s more than once: %w", one.EntityType, kafka.InvalidRequest)
		case one.MatchType < kmsg.QuotasMatchTypeExact || one.MatchType > kmsg.QuotasMatchTypeAny:
			return f, fmt.Errorf("unknown match type %d: %w", one.MatchType, kafka.InvalidRequest)
		case (one.MatchType == kmsg.QuotasMatchTypeExact) != (one.Match != nil):
			return f, fmt.Errorf("match type 0 requires a name, and other match types do not allow one: %w",
				kafka.InvalidRequest)
		}
		*f.entity.Names()[part], f.anyName[part] = name, one.MatchType == kmsg.QuotasMatchTypeAny
	}
	if len(request.Components) > 1 && f.entity.IP.Kind != access.NoName {
		return f, fmt.Errorf("an ip filter cannot be combined with a user or client-id filter: %w", kafka.InvalidRequest)
	}
	return f, nil
}

func (f *quotaFilter) matches(entity access.Entity) bool {
	for part, name := range entity.Names() {
		switch wanted := *f.entity.Names()[part]; {
		case wanted == *name:
		case wanted.Kind == access.NoName && !f.strict:
		case f.anyName[part] && name.Kind != access.NoName:
		default:
			return false
		}
	}
	return true
}

// entityPart parses one component of a quota entity. It returns the index of kind in access.Entity.Names (−1 if kind is
// unknown) and the component's name. A nil text means the default entity.
func entityPart(kind string, text *string) (int, access.Name) {
	kinds := access.EntityTypes()
	part := slices.Index(kinds[:], kind)
	if text == nil {
		return part, access.Default()
	}
	if address, err := netip.ParseAddr(*text); err == nil && kind == "ip" {
		return part, access.Named(quota.AddressText(address))
	}
	return part, access.Named(*text)
}

func describedEntity(entity access.Entity) (entry kmsg.DescribeClientQuotasResponseEntry) {
	for part, name := range entity.Names() {
		described := kmsg.DescribeClientQuotasResponseEntryEntity{Type: access.EntityTypes()[part]}
		if name.Kind == access.GivenName {
			described.Name = &name.Text
		}
		if name.Kind != access.NoName {
			entry.Entity = append(entry.Entity, described)
		}
	}
	return entry
}
