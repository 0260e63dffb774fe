package selector

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
)

// Load sets the offset, timestamp, key, value and headers of a record to those of the iterator's current one. The bytes
// are not copied, and the memory of the earlier headers is reused.
func Load(to *kgo.Record, it *record.Iterator) {
	from := it.Record()
	to.Offset, to.Timestamp, to.Key, to.Value = it.Offset(), time.UnixMilli(it.Timestamp()), from.Key, from.Value
	to.Headers = slices.Grow(to.Headers[:0], from.HeaderCount())
	for key, value := range from.Headers() {
		to.Headers = to.Headers[:len(to.Headers)+1]
		header := &to.Headers[len(to.Headers)-1]
		if header.Key != string(key) { // avoid an allocation: the key is usually the same as in the previous record
			header.Key = string(key)
		}
		header.Value = value
	}
}
