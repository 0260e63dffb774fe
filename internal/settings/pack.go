package settings

import (
	"strings"
	"time"
)

// The values of firn.remote.pack that force a codec.
const (
	PackZstd    = "zstd"
	PackColumns = "columns"
)

// columnsFrom is the retention from which columns save more than their CPU time costs.
const columnsFrom = 90 * 24 * time.Hour

// forcesCodec reports whether a value of firn.remote.pack names a codec.
func forcesCodec(value string) bool {
	value = strings.TrimSpace(value)
	return strings.EqualFold(value, PackZstd) || strings.EqualFold(value, PackColumns)
}

// packing resolves firn.remote.pack for a topic whose retention is known.
func (r *topicReader) packing(t *TopicConfig) (pack, columns bool) {
	if value := r.text(RemotePack); forcesCodec(value) {
		return true, strings.EqualFold(strings.TrimSpace(value), PackColumns)
	}
	pack = r.boolean(RemotePack)
	return pack, pack && (!t.CleanupDelete || t.RetentionMs < 0 || t.RetentionMs >= columnsFrom.Milliseconds())
}
