package cli

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Feature is the Kafka feature that holds firn's feature level.
const Feature = "firn.version"

// ErrNoFeatureLevel is returned if a broker does not list firn.version among its supported features.
var ErrNoFeatureLevel = errors.New("the broker has no " + Feature + ": it is not firn")

// FeatureLevel asks one broker for the cluster's current feature level, and for the highest level that the broker
// supports.
func (s *Session) FeatureLevel(broker kmsg.Requestor) (level, supported int16, err error) {
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = Software()
	response, err := request.RequestWith(s.Ctx, broker)
	if err != nil {
		return 0, 0, fmt.Errorf("read the feature level: %w", err)
	}
	for _, feature := range response.FinalizedFeatures {
		if feature.Name == Feature {
			level = feature.MaxVersionLevel
		}
	}
	for _, feature := range response.SupportedFeatures {
		if feature.Name == Feature {
			return level, feature.MaxVersion, nil
		}
	}
	return 0, 0, cmp.Or(kerr.ErrorForCode(response.ErrorCode), ErrNoFeatureLevel)
}
