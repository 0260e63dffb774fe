package api

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/tagged"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// describeConfigs serves DescribeConfigs v1–v4 for topics, brokers, broker loggers and groups. It returns the named
// settings, or all settings if none are named, each with its source and, on request, its synonyms.
func (h *Handlers) describeConfigs(req *wire.Request, request *kmsg.DescribeConfigsRequest) wire.Reply {
	c := h.caller(req)
	img := h.options.Metadata.Image()
	type resource struct {
		kind kmsg.ConfigResourceType
		name string
		some bool // the request names specific settings
	}
	resp, named := kmsg.NewPtrDescribeConfigsResponse(), repeats[resource]{}
	for i := range request.Resources {
		asked := &request.Resources[i]
		if named.tooMany(resource{asked.ResourceType, asked.ResourceName, len(asked.ConfigNames) > 0}) {
			continue
		}
		result := kmsg.NewDescribeConfigsResponseResource()
		result.ResourceType, result.ResourceName = asked.ResourceType, asked.ResourceName
		var entries []settings.Entry
		err := c.need(access.DescribeConfigs, configResource(asked.ResourceType, asked.ResourceName))
		if err == nil {
			entries, err = h.entries(img, command.ResourceType(asked.ResourceType), asked.ResourceName)
		}
		ofCluster := asked.ResourceType == kmsg.ConfigResourceTypeBroker && asked.ResourceName == ""
		wantsKept := tagged.Asked(&asked.UnknownTags) // clients that split a request by broker drop its own tags
		if err == nil && ofCluster && wantsKept {
			entries = append(entries, settings.DescribeKept(h.options.Layers(img))...)
		}
		result.ErrorCode, result.ErrorMessage = fail(err)
		if err == nil {
			result.ErrorMessage = new(string) // empty on success, as in Kafka
		}
		if len(asked.ConfigNames) == 0 {
			result.Configs = slices.Grow(result.Configs, len(entries))
		}
		for j := range entries {
			if len(asked.ConfigNames) > 0 && !slices.Contains(asked.ConfigNames, entries[j].Name) {
				continue
			}
			config := describedConfig(&entries[j], request)
			if wantsKept && entries[j].KeptFrom != "" {
				tagged.AddKeptFrom(&config, entries[j].KeptFrom)
			}
			result.Configs = append(result.Configs, config)
		}
		named.described(result.Configs)
		resp.Resources = append(resp.Resources, result)
	}
	return now(req, resp)
}

// entries lists the settings of a resource.
func (h *Handlers) entries(img *image.Image, kind command.ResourceType, name string) ([]settings.Entry, error) {
	switch kind {
	case command.ResourceTopic:
		topic, ok := img.Topic(name)
		if ok {
			return h.topicSettings(img, topic), nil
		}
		return nil, unknownTopicError(name)
	case command.ResourceBroker:
		if name == "" {
			return settings.DescribeBrokerDefaults(img.BrokerConfig("")), nil
		}
		if err := h.checkBroker(name); err != nil {
			return nil, err
		}
		return settings.DescribeBroker(h.options.Layers(img)), nil
	case resourceLoggers:
		return h.describeLoggers(name)
	case command.ResourceGroup:
		if name == "" {
			return nil, errGroupWithoutName
		}
		return settings.DescribeGroup(img.GroupConfig(name), h.options.Layers(img)), nil
	}
	return nil, unsupportedResource(kind)
}

func (h *Handlers) checkBroker(name string) error {
	own := strconv.Itoa(int(h.options.BrokerID))
	if name != own {
		return fmt.Errorf("this is broker %s, which cannot describe broker %q: send the request to that broker, or omit "+
			"the name: %w",
			own, name, kafka.InvalidRequest)
	}
	return nil
}

func unsupportedResource(kind command.ResourceType) error {
	return fmt.Errorf("unsupported resource type %d: topics (2), brokers (4), loggers (8) and groups (32) have "+
		"settings: %w", kind, kafka.InvalidRequest)
}

// errGroupWithoutName rejects an empty group name. The only defaults for groups are the broker's group.* settings.
var errGroupWithoutName = fmt.Errorf("the group name is empty: %w", kafka.InvalidRequest)

func describedConfig(
	entry *settings.Entry, request *kmsg.DescribeConfigsRequest,
) kmsg.DescribeConfigsResponseResourceConfig {
	result := kmsg.NewDescribeConfigsResponseResourceConfig()
	result.Name, result.Value = entry.Name, entry.Value
	result.ReadOnly, result.IsSensitive = entry.ReadOnly, entry.Sensitive
	result.Source = kmsg.ConfigSource(entry.Source)
	result.IsDefault = entry.Source == settings.BuiltIn
	result.ConfigType = kmsg.ConfigType(entry.Type)
	if request.IncludeDocumentation {
		result.Documentation = &entry.Doc
	}
	if request.IncludeSynonyms {
		for _, synonym := range entry.Synonyms {
			result.ConfigSynonyms = append(result.ConfigSynonyms, kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
				Name: synonym.Name, Value: synonym.Value, Source: kmsg.ConfigSource(synonym.Source),
			})
		}
	}
	return result
}
