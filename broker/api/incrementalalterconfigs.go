package api

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/wirestring"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// incrementalAlterConfigs serves IncrementalAlterConfigs v0–v1 (KIP-339), which sets, deletes, appends to or subtracts
// from individual settings and leaves the rest unchanged. The changes to each resource are atomic.
func (h *Handlers) incrementalAlterConfigs(req *wire.Request, request *kmsg.IncrementalAlterConfigsRequest) wire.Reply {
	c, who := h.caller(req), whoOf(req.Conn)
	local := aboutBroker(req)
	return later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		var stale error
		if local && slices.ContainsFunc(request.Resources, dependsOnImage) {
			stale = h.refreshSettings(ctx)
		}
		resp := kmsg.NewPtrIncrementalAlterConfigsResponse()
		for i := range request.Resources {
			asked := &request.Resources[i]
			err := c.need(access.AlterConfigs, configResource(asked.ResourceType, asked.ResourceName))
			if err == nil {
				err = h.alter(ctx, c, who, request, i, alteration{stale: stale})
			}
			result := kmsg.NewIncrementalAlterConfigsResponseResource()
			result.ResourceType, result.ResourceName = asked.ResourceType, asked.ResourceName
			result.ErrorCode, result.ErrorMessage = fail(err)
			resp.Resources = append(resp.Resources, result)
		}
		return resp
	})
}

// dependsOnImage reports whether a settings change needs up-to-date metadata: a change to a topic, or an APPEND or
// SUBTRACT. All other changes must work on a broker with stale metadata, because they may be needed to repair that
// broker.
func dependsOnImage(asked kmsg.IncrementalAlterConfigsRequestResource) bool {
	return asked.ResourceType == kmsg.ConfigResourceTypeTopic ||
		slices.ContainsFunc(asked.Configs, func(one kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
			return one.Op == kmsg.IncrementalAlterConfigOpAppend || one.Op == kmsg.IncrementalAlterConfigOpSubtract
		})
}

// refreshSettings brings the metadata image up to date, for a settings change that this broker handles itself instead
// of forwarding it to the controller.
func (h *Handlers) refreshSettings(ctx context.Context) error {
	if err := h.options.Metadata.CatchUp(ctx); err != nil {
		return fmt.Errorf("no setting was changed, because this broker's metadata may be stale (%s); retry: %w",
			err.Error(), kafka.RequestTimedOut)
	}
	return nil
}

// alteration is what all resources of a request have in common.
type alteration struct {
	replaces bool // the deletions are the omissions of an AlterConfigs request
	// stale is the error, if any, from refreshing the metadata. If it is not nil, alter still changes log levels and
	// reloads key stores, but commits no settings.
	stale error
}

// alter applies the changes to request.Resources[i].
func (h *Handlers) alter(ctx context.Context, c caller, who audit.Who, request *kmsg.IncrementalAlterConfigsRequest,
	i int, how alteration,
) error {
	asked := &request.Resources[i]
	for j := range request.Resources {
		other := &request.Resources[j]
		if j != i && other.ResourceType == asked.ResourceType && other.ResourceName == asked.ResourceName {
			return fmt.Errorf("resource %q appears more than once in the request: %w",
				asked.ResourceName, kafka.InvalidRequest)
		}
	}
	change := command.AlterConfigs{Resource: command.ResourceType(asked.ResourceType), Name: asked.ResourceName}
	var err error
	switch change.Resource {
	case command.ResourceTopic:
		change.Ops, err = h.alterTopic(asked)
	case command.ResourceBroker:
		change.Ops, err = h.alterBroker(asked)
	case command.ResourceGroup:
		change.Ops, err = h.alterGroup(asked)
	case resourceLoggers:
		return h.alterLoggers(who, asked, request.ValidateOnly)
	default:
		err = unsupportedResource(change.Resource)
	}
	stated := statedDefaults(h.options.Metadata.Image(), change, how.replaces)
	if err == nil {
		err = h.checkProtection(ctx, c, change, stated)
	}
	if err == nil && how.replaces {
		err = h.checkOmissions(ctx, change)
	}
	if err == nil && change.Resource == command.ResourceBroker && !request.ValidateOnly {
		err = h.reloadStores(asked)
	}
	if err = cmp.Or(err, how.stale); err != nil || request.ValidateOnly || len(change.Ops) == 0 {
		return err
	}
	attrs := append([]any{"resource", asked.ResourceType.String() + ":" + asked.ResourceName},
		h.changedSettings(change)...)
	_, err = h.options.Metadata.Propose(ctx, change)
	if err == nil {
		err = h.releaseKept(ctx, stated)
	}
	err = commitError(err)
	h.auditChange(who, err, "settings changed", attrs...)
	return err
}

func (h *Handlers) alterTopic(asked *kmsg.IncrementalAlterConfigsRequestResource) ([]command.ConfigOp, error) {
	img := h.options.Metadata.Image()
	if asked.ResourceName == "" {
		return nil, fmt.Errorf("the topic name is empty: %w", kafka.InvalidRequest)
	}
	topic, ok := img.Topic(asked.ResourceName)
	if !ok {
		return nil, unknownTopicError(asked.ResourceName)
	}
	ops, err := resolveOps(asked, settings.LookupTopic, h.topicValue(img, topic))
	if err != nil {
		return nil, err
	}
	broker := h.options.Layers(img).Lookup
	ops = h.tierAlteredTopic(topic.Configs, ops, broker)
	return ops, h.checkTopicChange(img, topic.Configs, withOps(topic.Configs, ops))
}

// topicValue returns a lookup of the topic's effective settings, the base for APPEND and SUBTRACT.
func (h *Handlers) topicValue(img *image.Image, topic *image.Topic) func(name string) string {
	return func(name string) string {
		return valueOf(h.topicSettings(img, topic), name)
	}
}

func valueOf(entries []settings.Entry, name string) string {
	for _, entry := range entries {
		if entry.Name == name && entry.Value != nil {
			return *entry.Value
		}
	}
	return ""
}

func (h *Handlers) alterBroker(asked *kmsg.IncrementalAlterConfigsRequestResource) ([]command.ConfigOp, error) {
	if asked.ResourceName != "" {
		if err := h.checkBroker(asked.ResourceName); err != nil {
			return nil, err
		}
	}
	img := h.options.Metadata.Image()
	layers := h.options.Layers(img)
	lookup := layers.Lookup
	ops, err := resolveOps(asked, settings.LookupBroker, func(name string) string {
		value, _ := lookup(name)
		return value
	})
	if err != nil {
		return nil, err
	}
	ops = slices.DeleteFunc(ops, func(op command.ConfigOp) bool {
		return asked.ResourceName != "" && op.Value != nil && layers.Restates(op.Name, *op.Value)
	})
	for _, op := range ops {
		err := settings.CheckBrokerChange(op.Name, op.Value, asked.ResourceName == "")
		if err == nil && op.Name == settings.CordonedLogDirs && op.Value != nil {
			err = h.checkCordoned(*op.Value)
		}
		if err != nil {
			return nil, err
		}
	}
	altered := &layers.Dynamic
	if asked.ResourceName == "" {
		altered = &layers.DynamicDefault
	}
	*altered, layers.Agreed = withOps(*altered, ops), nil // the agreed values would hide the change
	for _, op := range ops {
		if err := settings.CheckBrokerEffect(op.Name, op.Value != nil, lookup, layers.Lookup); err != nil {
			return nil, err
		}
	}
	if err := settings.CheckBrokerDefaults(layers.Lookup); err != nil {
		return nil, err
	}
	return ops, settings.CheckBrokerGroups(layers.Lookup)
}

// reloadStores reloads the key stores and trust stores whose locations a validated request sets. As in Kafka, setting
// the current location again reloads the file before the response is sent.
func (h *Handlers) reloadStores(asked *kmsg.IncrementalAlterConfigsRequestResource) error {
	for _, setting := range asked.Configs {
		for _, key := range []string{"ssl.keystore.location", "ssl.truststore.location"} {
			prefix, found := strings.CutSuffix(setting.Name, key)
			if !found || setting.Op != kmsg.IncrementalAlterConfigOpSet || h.options.ReloadTLS == nil {
				continue
			}
			listener := strings.TrimSuffix(strings.TrimPrefix(prefix, settings.ListenerPrefix), ".")
			if err := h.options.ReloadTLS(listener); err != nil {
				return fmt.Errorf("failed to reload a key store or trust store, so its previous contents stay in use: %w: %w",
					err, kafka.InvalidConfig)
			}
		}
	}
	return nil
}

// alterGroup validates changes to the settings of a group, and returns the operations to commit. The group need not
// exist yet.
func (h *Handlers) alterGroup(asked *kmsg.IncrementalAlterConfigsRequestResource) ([]command.ConfigOp, error) {
	if asked.ResourceName == "" {
		return nil, errGroupWithoutName
	}
	img := h.options.Metadata.Image()
	before := img.GroupConfig(asked.ResourceName)
	layers := h.options.Layers(img)
	ops, err := resolveOps(asked, settings.LookupGroup, func(name string) string {
		return valueOf(settings.DescribeGroup(before, layers), name)
	})
	if err != nil {
		return nil, err
	}
	return ops, settings.CheckGroup(withOps(before, ops), layers.Lookup)
}

// withOps returns a copy of the overrides with the operations applied.
func withOps(before map[string]string, ops []command.ConfigOp) map[string]string {
	after := maps.Clone(before)
	if after == nil {
		after = map[string]string{}
	}
	for _, op := range ops {
		if op.Value == nil {
			delete(after, op.Name)
			continue
		}
		after[op.Name] = *op.Value
	}
	return after
}

// resolveOps converts the request's operations to plain values. It evaluates APPEND and SUBTRACT, so that the command
// holds only their results.
func resolveOps(asked *kmsg.IncrementalAlterConfigsRequestResource,
	lookup func(name string) (settings.Setting, bool), current func(name string) string,
) ([]command.ConfigOp, error) {
	ops := make([]command.ConfigOp, 0, len(asked.Configs))
	seen := map[string]bool{}
	for i := range asked.Configs {
		one := &asked.Configs[i]
		if seen[one.Name] {
			return nil, fmt.Errorf("setting %q appears more than once for %q: %w",
				one.Name, asked.ResourceName, kafka.InvalidRequest)
		}
		seen[one.Name] = true
		op, err := resolveOp(one, lookup, current)
		if err != nil {
			return nil, err
		}
		ops = append(ops, op)
	}
	return ops, nil
}

func resolveOp(one *kmsg.IncrementalAlterConfigsRequestResourceConfig,
	lookup func(name string) (settings.Setting, bool), current func(name string) string,
) (command.ConfigOp, error) {
	op := command.ConfigOp{Name: one.Name, Value: one.Value}
	switch one.Op {
	case kmsg.IncrementalAlterConfigOpDelete:
		op.Value = nil
		return op, nil
	case kmsg.IncrementalAlterConfigOpSet:
		if one.Value == nil {
			return op, fmt.Errorf("cannot set %q without a value: %w", one.Name, kafka.InvalidRequest)
		}
		return op, nil
	case kmsg.IncrementalAlterConfigOpAppend, kmsg.IncrementalAlterConfigOpSubtract:
		setting, ok := lookup(one.Name)
		if ok && setting.Type != settings.List {
			return op, fmt.Errorf("setting %q is not a list, so APPEND and SUBTRACT do not apply to it: %w",
				one.Name, kafka.InvalidConfig)
		}
		if one.Value == nil {
			return op, fmt.Errorf("cannot change setting %q without a value: %w", one.Name, kafka.InvalidRequest)
		}
		value := changedList(current(one.Name), *one.Value, one.Op == kmsg.IncrementalAlterConfigOpAppend)
		// SUBTRACT is exempt, so that it can shorten a stored list that exceeds the limit.
		if one.Op == kmsg.IncrementalAlterConfigOpAppend && len(value) > wirestring.MaxBytes {
			return op, fmt.Errorf("setting %q would have %d bytes, but a value can have at most %d: %w",
				one.Name, len(value), wirestring.MaxBytes, kafka.InvalidConfig)
		}
		op.Value = &value
		return op, nil
	}
	return op, fmt.Errorf("unknown operation %d on setting %q: %w", one.Op, one.Name, kafka.InvalidRequest)
}

func changedList(current, change string, appending bool) string {
	list := settings.ParseList(current)
	for _, word := range settings.ParseList(change) {
		at := slices.Index(list, word)
		switch {
		case appending && at < 0:
			list = append(list, word)
		case !appending && at >= 0:
			list = slices.Delete(list, at, at+1)
		}
	}
	return strings.Join(list, ",")
}
