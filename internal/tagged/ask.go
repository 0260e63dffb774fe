package tagged

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// tag is the number of this package's first tagged field. Package httpaddr uses 10,000 in DescribeCluster.
const tag = 10_001

// Ask adds a tagged field to a request that asks the broker to include this package's fields in its response.
func Ask(request *kmsg.Tags) { request.Set(tag, []byte{1}) }

// Asked reports whether a request was marked by Ask.
func Asked(request *kmsg.Tags) bool { return kafka.Tagged(request, tag) != nil }
