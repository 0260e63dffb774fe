package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
)

// alterClientQuotas serves AlterClientQuotas v0–v1 (KIP-546). Each entity is changed as a whole or not at all.
func (h *Handlers) alterClientQuotas(req *wire.Request, request *kmsg.AlterClientQuotasRequest) wire.Reply {
	resp, change := planQuotas(request.Entries)
	if request.ValidateOnly || len(change.Quotas) == 0 {
		return now(req, resp)
	}
	who := whoOf(req.Conn)
	return later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		before := h.options.Metadata.Image()
		_, err := h.options.Metadata.Propose(ctx, change)
		err = commitError(err)
		for i := range resp.Entries {
			if result := &resp.Entries[i]; result.ErrorCode == 0 {
				result.ErrorCode, result.ErrorMessage = fail(err)
			}
		}
		for _, one := range change.Quotas {
			old := before.Quota(one.Entity, one.Key)
			if one.Value == 0 {
				h.auditChange(who, err, "quota removed", "entity", one.Entity.String(), "quota", one.Key.String(),
					"old_value", old)
				continue
			}
			h.auditChange(who, err, "quota set", "entity", one.Entity.String(), "quota", one.Key.String(),
				"value", one.Value, "old_value", old)
		}
		return resp
	})
}

// planQuotas returns the response to send if the commit succeeds, and the command for the valid entries.
func planQuotas(entries []kmsg.AlterClientQuotasRequestEntry) (*kmsg.AlterClientQuotasResponse, command.AlterQuotas) {
	named := map[access.Entity]int{}
	for i := range entries {
		if entity, err := parseEntity(entries[i].Entity); err == nil {
			named[entity]++
		}
	}
	resp, change := kmsg.NewPtrAlterClientQuotasResponse(), command.AlterQuotas{}
	for i := range entries {
		var quotas []access.Quota
		entity, err := parseEntity(entries[i].Entity)
		switch {
		case err != nil:
		case named[entity] > 1:
			err = fmt.Errorf("%s appears more than once in the request: %w", entity, kafka.InvalidRequest)
		default:
			quotas, err = parseQuotas(entity, entries[i].Ops)
		}
		change.Quotas = append(change.Quotas, quotas...)
		result := kmsg.NewAlterClientQuotasResponseEntry()
		result.ErrorCode, result.ErrorMessage = fail(err)
		for _, part := range entries[i].Entity {
			result.Entity = append(result.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
		}
		resp.Entries = append(resp.Entries, result)
	}
	return resp, change
}

func parseEntity(parts []kmsg.AlterClientQuotasRequestEntryEntity) (entity access.Entity, err error) {
	for _, one := range parts {
		part, name := entityPart(one.Type, one.Name)
		if part < 0 {
			return entity, fmt.Errorf("unsupported quota entity type %q: %w", one.Type, kafka.InvalidRequest)
		}
		if entity.Names()[part].Kind != access.NoName {
			return entity, fmt.Errorf("the entity contains %s more than once: %w", one.Type, kafka.InvalidRequest)
		}
		*entity.Names()[part] = name
	}
	return entity, entity.Validate()
}

func parseQuotas(entity access.Entity, ops []kmsg.AlterClientQuotasRequestEntryOp) ([]access.Quota, error) {
	var quotas []access.Quota
	named := map[string]bool{}
	for _, op := range ops {
		if named[op.Key] {
			return nil, fmt.Errorf("quota %q appears more than once: %w", op.Key, kafka.InvalidRequest)
		}
		named[op.Key] = true
		key, known := access.ParseQuotaKey(op.Key)
		one := access.Quota{Entity: entity, Key: key}
		switch {
		case op.Remove && one.Validate() != nil:
			continue // the entity cannot have this quota, so there is nothing to remove
		case op.Remove:
		case !known:
			return nil, fmt.Errorf("unknown quota %q: %w", op.Key, kafka.InvalidRequest)
		case op.Value == 0:
			return nil, fmt.Errorf("%s must be greater than 0; remove it to lift the limit: %w", key, kafka.InvalidRequest)
		default:
			one.Value = op.Value
		}
		if err := one.Validate(); err != nil {
			return nil, err
		}
		quotas = append(quotas, one)
	}
	return quotas, nil
}
