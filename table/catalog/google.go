package catalog

import (
	"fmt"
	"strings"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/table/iceberg"
)

// bigLakeMetadataBytes is BigLake's limit for the size of a table's metadata file.
const bigLakeMetadataBytes = 1_000_000

// isBigLake reports whether the catalog is Google's BigLake, reached directly or through a proxy.
func (c config) isBigLake() bool {
	return storeurl.IsGoogle(c["uri"]) || strings.HasSuffix(c["uri"], "/iceberg/v1/restcatalog") ||
		strings.HasPrefix(c["warehouse"], "bl://")
}

// maxMetadataBytes returns the value for iceberg.Table.MaxMetadataBytes.
func (c config) maxMetadataBytes() int {
	if c.isBigLake() {
		return bigLakeMetadataBytes
	}
	return 0
}

// explainSize adds advice to a catalog's rejection of a commit if the table's metadata is close to the catalog's limit.
func (c config) explainSize(err error, base *iceberg.Table) error {
	limit := c.maxMetadataBytes()
	if limit == 0 || statusOf(err) == 0 || base.Size() < limit-limit/10 {
		return err
	}
	return fmt.Errorf("%w; the table's metadata has %d bytes, and BigLake allows %d: let snapshots expire with "+
		"--maintain=true and --properties history.expire.max-snapshot-age-ms=, or ask Google to raise the limit",
		err, base.Size(), limit)
}
