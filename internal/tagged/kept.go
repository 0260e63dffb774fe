package tagged

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// AddKeptFrom marks a setting in a DescribeConfigs response as a default that the cluster keeps although the brokers'
// settings would remove more records. origin is a text that follows "kept from".
func AddKeptFrom(config *kmsg.DescribeConfigsResponseResourceConfig, origin string) {
	config.UnknownTags.Set(tag, []byte(origin))
}

// KeptFrom returns the origin that AddKeptFrom has set, or "".
func KeptFrom(config *kmsg.DescribeConfigsResponseResourceConfig) string {
	return string(kafka.Tagged(&config.UnknownTags, tag))
}
