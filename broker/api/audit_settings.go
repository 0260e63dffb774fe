package api

import (
	"log/slog"
	"strings"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// maxAuditedValue is the length in bytes to which a setting's value is truncated in the audit log.
const maxAuditedValue = 1024

// changedSettings returns the audit attributes of a change that is about to be committed: the names of the settings,
// and their old and new values.
func (h *Handlers) changedSettings(change command.AlterConfigs) []any {
	img := h.options.Metadata.Image()
	before := overridesOf(img, change.Resource, change.Name)
	oldValue := h.auditedValues(img, change, before)
	newValue := h.auditedValues(img, change, withOps(before, change.Ops))
	var names []string
	var from, to []slog.Attr
	for _, op := range change.Ops {
		names = append(names, op.Name)
		from, to = append(from, slog.String(op.Name, oldValue(op.Name))), append(to, slog.String(op.Name, newValue(op.Name)))
	}
	return []any{"settings", strings.Join(names, ","), slog.GroupAttrs("old", from...), slog.GroupAttrs("new", to...)}
}

// auditedValues returns a function that formats a resource's settings for the audit log. For a topic or a group, it
// shows the value in effect. A broker's fallback differs between nodes, and is shown as [default].
func (h *Handlers) auditedValues(img *image.Image, change command.AlterConfigs, overrides map[string]string,
) func(name string) string {
	lookup, described := settings.LookupBroker, []settings.Entry(nil)
	switch change.Resource {
	case command.ResourceTopic:
		lookup = settings.LookupTopic
		if topic, found := img.Topic(change.Name); found {
			changed := *topic
			changed.Configs = overrides
			described = h.topicSettings(img, &changed)
		}
	case command.ResourceGroup:
		lookup, described = settings.LookupGroup, settings.DescribeGroup(overrides, h.options.Layers(img))
	}
	return func(name string) string {
		value, overridden := overrides[name]
		if !overridden {
			if value = valueOf(described, name); value == "" {
				return "[default]"
			}
		}
		// A URL may have credentials before its host, or as a parameter.
		hasCredentials := strings.Contains(value, "://") && strings.ContainsAny(value, "@?;")
		if setting, known := lookup(name); !known || setting.Sensitive || hasCredentials {
			return "[hidden]"
		}
		return value[:min(len(value), maxAuditedValue)]
	}
}
