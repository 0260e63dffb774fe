package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// alterConfigs serves AlterConfigs v0–v2, which old clients still use. The request replaces the resource's overrides,
// so it runs as an incremental change that deletes the unlisted settings, except those for which staysIfOmitted is
// true. See also checkOmissions.
func (h *Handlers) alterConfigs(req *wire.Request, request *kmsg.AlterConfigsRequest) wire.Reply {
	c, who := h.caller(req), whoOf(req.Conn)
	local := aboutBroker(req)
	return later(req, func(ctx context.Context) kmsg.Response {
		ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
		defer cancel()
		var stale error
		if local { // refresh first, because the settings to reset are taken from this broker's metadata
			stale = h.refreshSettings(ctx)
		}
		incremental := h.incremental(request)
		resp := kmsg.NewPtrAlterConfigsResponse()
		for i := range request.Resources {
			asked := &request.Resources[i]
			err := c.need(access.AlterConfigs, configResource(asked.ResourceType, asked.ResourceName))
			if err == nil {
				err = missingValue(asked)
			}
			if err == nil {
				err = h.alter(ctx, c, who, incremental, i, alteration{replaces: true, stale: stale})
			}
			result := kmsg.NewAlterConfigsResponseResource()
			result.ResourceType, result.ResourceName = asked.ResourceType, asked.ResourceName
			result.ErrorCode, result.ErrorMessage = fail(err)
			resp.Resources = append(resp.Resources, result)
		}
		return resp
	})
}

func missingValue(asked *kmsg.AlterConfigsRequestResource) error {
	for _, setting := range asked.Configs {
		if setting.Value == nil {
			return fmt.Errorf("setting %q has no value: provide one, or omit the setting to reset it: %w",
				setting.Name, kafka.InvalidRequest)
		}
	}
	return nil
}

// incremental converts the request to the equivalent IncrementalAlterConfigs request.
func (h *Handlers) incremental(request *kmsg.AlterConfigsRequest) *kmsg.IncrementalAlterConfigsRequest {
	img := h.options.Metadata.Image()
	same := kmsg.NewPtrIncrementalAlterConfigsRequest()
	same.ValidateOnly = request.ValidateOnly
	for i := range request.Resources {
		asked := &request.Resources[i]
		resource := kmsg.NewIncrementalAlterConfigsRequestResource()
		resource.ResourceType, resource.ResourceName = asked.ResourceType, asked.ResourceName
		named := map[string]bool{}
		for _, setting := range asked.Configs {
			named[setting.Name] = true
			resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{
				Name: setting.Name, Op: kmsg.IncrementalAlterConfigOpSet, Value: setting.Value,
			})
		}
		overrides := overridesOf(img, command.ResourceType(asked.ResourceType), asked.ResourceName)
		for name := range overrides {
			if !named[name] && !staysIfOmitted(name, settings.IsTiered(overrides)) {
				resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{
					Name: name, Op: kmsg.IncrementalAlterConfigOpDelete,
				})
			}
		}
		same.Resources = append(same.Resources, resource)
	}
	return same
}

// overridesOf returns the current config overrides of a resource.
func overridesOf(img *image.Image, resource command.ResourceType, name string) map[string]string {
	switch resource {
	case command.ResourceTopic:
		if topic, ok := img.Topic(name); ok {
			return topic.Configs
		}
	case command.ResourceBroker:
		return img.BrokerConfig(name)
	case command.ResourceGroup:
		return img.GroupConfig(name)
	}
	return nil
}
