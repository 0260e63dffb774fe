package cli

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/tagged"
)

// DescribeConfigs returns the settings of one resource.
func (s *Session) DescribeConfigs(kind kmsg.ConfigResourceType, name string) (
	[]kmsg.DescribeConfigsResponseResourceConfig, error,
) {
	request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kind, ResourceName: name},
	}}
	tagged.Ask(&request.Resources[0].UnknownTags)
	response, err := request.RequestWith(s.Ctx, s)
	if err != nil {
		return nil, err
	}
	if len(response.Resources) != 1 {
		return nil, ErrIncompleteResponse
	}
	resource := &response.Resources[0]
	return resource.Configs, ResponseError(resource.ErrorCode, resource.ErrorMessage)
}

// AlterConfigs changes settings of one resource. A nil value deletes a setting. If dryRun is true, the change is only
// validated.
func (s *Session) AlterConfigs(kind kmsg.ConfigResourceType, name string, values map[string]*string, dryRun bool,
) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, key := range SortedKeys(values) {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: values[key]}
		if change.Value == nil {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, change)
	}
	request := kmsg.IncrementalAlterConfigsRequest{ValidateOnly: dryRun}
	request.Resources = append(request.Resources, resource)
	response, err := request.RequestWith(s.Ctx, s)
	if err != nil {
		return err
	}
	if len(response.Resources) != 1 {
		return ErrIncompleteResponse
	}
	return ResponseError(response.Resources[0].ErrorCode, response.Resources[0].ErrorMessage)
}
