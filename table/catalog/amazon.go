package catalog

import (
	"fmt"
	"strings"

	"github.com/firnlog/firn/table/iceberg"
)

// isAmazon reports whether the catalog is AWS Glue or S3 Tables, which require lower-case names.
func (c config) isAmazon() bool { return c.isGlue() || c["rest.signing-name"] == "s3tables" }

func (c config) isGlue() bool { return c["rest.signing-name"] == "glue" }

// explainCreation adds the likely causes to a catalog's rejection of a new table.
func (r *rest) explainCreation(err error, definition iceberg.Definition) error {
	switch {
	case r.to != nil || strings.Contains(strings.ToLower(err.Error()), "table properties"):
	case r.config.isGlue() && !r.selfMaintained():
		err = fmt.Errorf("%w; Glue needs the table's location: pass --to", err)
	default:
		err = fmt.Errorf("%w; if the catalog needs a location, pass --to", err)
	}
	for _, term := range definition.Partitions {
		if r.config.isGlue() && strings.Contains(term.Column, ".") {
			return fmt.Errorf("%w; Glue cannot partition by the nested field %s: choose a top-level field", err, term.Column)
		}
	}
	return err
}

// explainCommit adds advice to err if it reports that Glue's quota of table versions is exhausted.
func (r *rest) explainCommit(err error) error {
	text := err.Error()
	if r.config.isGlue() && (strings.Contains(text, "TABLE_VERSION") || strings.Contains(text, "ResourceNumberLimit")) {
		return fmt.Errorf("%w; Glue keeps a table version for each commit: delete old ones with "+
			"`aws glue batch-delete-table-version`, and export less often", err)
	}
	return err
}
