package export

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/table/iceberg"
)

const (
	// zstd is the default Layout.Compression.
	zstd = "zstd"

	propertyCodec      = "write.parquet.compression-codec"
	propertyDeleteMode = "write.delete.mode"
	propertyUpdateMode = "write.update.mode"
	propertyMergeMode  = "write.merge.mode"
	copyOnWrite        = "copy-on-write"
)

// codecNamed returns the Layout.Compression for a value of propertyCodec, or "".
func codecNamed(value string) string {
	codecs := map[string]string{zstd: zstd, "snappy": "snappy", "gzip": "gzip", "uncompressed": "none"}
	return codecs[strings.ToLower(value)]
}

// compressionIn returns the codec for new files: the user's choice, or else the codec property of t, or else zstd. t
// may be nil.
func (l Layout) compressionIn(t *Table) string {
	if t != nil && t.loaded != nil && l.Compression == zstd && !l.ChoseZstd {
		if codec := codecNamed(t.loaded.Properties[propertyCodec]); codec != "" {
			return codec
		}
	}
	return l.Compression
}

// rewritesIn reports whether upserts rewrite data files instead of writing delete files. Unless the user has set
// Deletes, they do if any of the table's delete, update and merge modes is copy-on-write.
func (l Layout) rewritesIn(table *iceberg.Table) bool {
	if l.Deletes != "" {
		return l.Deletes == DeletesRewrite
	}
	modes := []string{propertyDeleteMode, propertyUpdateMode, propertyMergeMode}
	return slices.ContainsFunc(modes, func(name string) bool {
		return strings.EqualFold(table.Properties[name], copyOnWrite)
	})
}

// deviation reports whether firn honors a table property with the given value (follows). If firn does not, the first
// result may hold an explanation or advice for the user.
func deviation(name, value string, inDirectory bool) (instead string, follows bool) {
	is := func(values ...string) bool { return slices.Contains(values, strings.ToLower(value)) }
	switch name {
	case iceberg.PropertyMaxSnapshotAge, iceberg.PropertyMinSnapshots:
		return "", true
	case iceberg.PropertyGC, iceberg.PropertyDeleteVersions:
		return "it counts as false", is("true", "false")
	case iceberg.PropertyPreviousVersions:
		n, err := strconv.ParseInt(value, 10, 32)
		if err != nil {
			return "it is not a number, so firn deletes no version", false
		}
		return "firn needs 10 versions", n >= 10 || !inDirectory
	case propertyCodec:
		return "use zstd, snappy, gzip or uncompressed", codecNamed(value) != ""
	case propertyDeleteMode, propertyUpdateMode, propertyMergeMode:
		return "use copy-on-write or merge-on-read", is(copyOnWrite, "merge-on-read")
	case "write.format.default", "write.delete.format.default":
		return "firn writes Parquet", is("parquet")
	case "write.metadata.compression-codec": // with a catalog, firn does not write the table metadata files
		return "", is("none") || !inDirectory
	}
	return "", false
}

// isForWriters reports whether Iceberg's writers are expected to follow a property.
func isForWriters(name string) bool {
	return isUnder(name, []string{"write.", "commit.", "history.", "gc.", "encryption."})
}

// reportProperties warns about table properties that firn does not follow, if the user has requested them or they are
// meant for writers. It does not repeat a warning.
func (e *Export) reportProperties(requested map[string]string) {
	t := e.Table
	if t == nil || t.loaded == nil {
		return
	}
	var ignored []string
	for _, name := range slices.Sorted(maps.Keys(t.loaded.Properties)) {
		switch instead, follows := deviation(name, t.loaded.Properties[name], t.loaded.InDirectory); {
		case follows || requested[name] == "" && !isForWriters(name):
		case instead != "":
			ignored = append(ignored, fmt.Sprintf("%s (%s)", name, instead))
		default:
			ignored = append(ignored, name)
		}
	}
	if len(ignored) > 0 && !slices.Equal(ignored, t.ignored) {
		e.warn("the table stores these properties, but firn does not follow them: %s", strings.Join(ignored, ", "))
	}
	t.ignored = ignored
}
