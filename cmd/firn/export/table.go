package export

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/table/catalog"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

// httpTimeout limits an export's optional requests to the HTTP API, such as the health check.
const httpTimeout = 15 * time.Second

// holds reports whether any object key under prefix contains text.
func holds(ctx context.Context, bucket objectstore.Bucket, prefix, text string) (found bool, err error) {
	err = bucket.List(ctx, prefix, "", func(info objectstore.ObjectInfo) error {
		if found = strings.Contains(info.Key, text); found {
			return fs.SkipAll
		}
		return nil
	})
	return found, err
}

// isTable reports whether a destination without a catalog is an Iceberg table, or is to become one.
func (s *session) isTable(bucket objectstore.Bucket) (bool, error) {
	plain, err := holds(s.ctx, bucket, export.LedgerDir+"/0", "")
	if err != nil || plain && !s.flags.iceberg {
		return false, err
	}
	table, err := holds(s.ctx, bucket, "metadata/", ".metadata.json")
	if plain && !table && err == nil {
		err = fmt.Errorf("%s has a plain Parquet export, whose files lack Iceberg's field ids: omit --iceberg, or export to "+
			"another directory", s.destination)
	}
	return table || s.flags.iceberg, err
}

func (s *session) openTable() (err error) {
	d := s.destination
	s.catalog, err = catalog.Open(s.flags.cmd.Context(), catalog.Options{
		Catalog: d.catalog, Table: d.table, To: d.url.String(), Store: storeDependencies(s.flags.cmd.ErrOrStderr()),
	})
	if err != nil {
		return err
	}
	s.opened = append(s.opened, s.catalog)
	s.Table = &export.Table{
		Catalog: s.catalog, SelfMaintained: s.catalog.SelfMaintained, ASCIINames: s.catalog.ASCIINames, InheritsMisfits: true,
	}
	if s.flags.iceberg || d.catalog != "" {
		return nil
	}
	// Without --iceberg, the user may have meant plain files.
	switch table, err := s.catalog.Load(s.ctx); {
	case errors.Is(err, iceberg.ErrNoTable):
		return fmt.Errorf("%s has an Iceberg table that belongs to a catalog: use --catalog and --table, or export to "+
			"another directory", d)
	case err == nil && !export.IsOwn(table):
		return fmt.Errorf("%s has another program's Iceberg table: use --iceberg to add rows to it, or export to another "+
			"directory", d)
	default:
		return err
	}
}

// ask sends a GET request to the cluster's HTTP API, and decodes the response. It fails if no HTTP listener is found.
func (s *session) ask(ctx context.Context, path string, into any) error {
	ctx, cancel := context.WithTimeout(ctx, httpTimeout)
	defer cancel()
	server, err := s.in.Server()
	if err != nil {
		return err
	}
	return server.Get(ctx, path, into)
}

// checkOwner returns an error if the cluster must not write to the Iceberg table: a restored cluster has taken over its
// bucket, or it runs from old or cloned disks. With --no-broker, it checks only for a takeover, by reading the bucket.
// Otherwise it asks for the cluster's health, and skips the check if that is unavailable. Even then, the leader epochs
// stored in the table fence the old cluster once its successor has written to the table.
func (s *session) checkOwner(ctx context.Context) error {
	if s.Table == nil || s.in.ClusterID == (kafka.UUID{}) {
		return nil
	}
	if s.in.Client == nil {
		owner, err := checkpoint.Owner(ctx, s.in.Bucket, s.in.ClusterID)
		if err == nil && owner != s.in.ClusterID {
			err = export.ErrSuperseded
		}
		return err
	}
	var health view.Health
	if s.ask(ctx, view.PathHealth, &health) != nil {
		health.Findings = nil
	}
	for _, finding := range health.Findings {
		switch finding.Check {
		case "bucket_taken_over":
			return export.ErrSuperseded
		case "bucket_ahead":
			return errors.New("the cluster runs from old disk snapshots or is a clone, so its records must not enter the " +
				"table: see `firn cluster health`")
		}
	}
	return nil
}

// printedTable describes an Iceberg table's location in the command's output.
type printedTable struct {
	Location string `json:"location"`
	Metadata string `json:"metadata"` // the current metadata file

	to      destination
	catalog *catalog.Handle
}

// writeQueries prints examples that read the table with DuckDB, PyIceberg and Spark.
func (t *printedTable) writeQueries(w io.Writer) {
	sql := func(text, quote string) string { return quote + strings.ReplaceAll(text, quote, quote+quote) + quote }
	if t.to.catalog == "" {
		fmt.Fprintf(w, "in DuckDB:    select * from iceberg_scan(%s);\n", sql(t.to.String(), "'"))
		fmt.Fprintf(w, "in PyIceberg: from pyiceberg.table import StaticTable; "+
			"StaticTable.from_metadata(%q).scan().to_arrow()\n", t.to)
		fmt.Fprintf(w, "in Spark:     spark.read.format(\"iceberg\").load(%q)", t.to)
		if strings.HasPrefix(t.to.String(), "abfss://") { // Hadoop's driver uses the dfs host
			fmt.Fprint(w, "  # needs an account with a hierarchical namespace, or without soft delete")
		}
		fmt.Fprintln(w)
		return
	}
	uri, warehouse := t.catalog.URI, t.catalog.Warehouse
	duckDB, python, spark := "endpoint "+sql(uri, "'"), "uri="+strconv.Quote(uri), "lake.uri="+uri
	if warehouse != "" {
		python, spark = python+", warehouse="+strconv.Quote(warehouse), spark+", lake.warehouse="+warehouse
	}
	if cli.IsURL(t.to.catalog) {
		duckDB += ", authorization_type 'none'"
	} else {
		fmt.Fprintln(w, "with the catalog's credentials added:")
	}
	dot := strings.LastIndexByte(t.to.table, '.')
	fmt.Fprintf(w, "in DuckDB:    attach %s as lake (type iceberg, %s); select * from lake.%s.%s;\n",
		sql(warehouse, "'"), duckDB, sql(t.to.table[:dot], `"`), sql(t.to.table[dot+1:], `"`))
	fmt.Fprintf(w, "in PyIceberg: from pyiceberg.catalog import load_catalog; "+
		"load_catalog(%s).load_table(%q).scan().to_arrow()\n", python, t.to.table)
	fmt.Fprintf(w, "in Spark:     spark.table(%q)  # spark.sql.catalog.lake=org.apache.iceberg.spark.SparkCatalog, "+
		"lake.type=rest, %s\n", "lake."+sparkName(t.to.table), spark)
}

// sparkName quotes the parts of a table's name that Spark would not parse, such as order-events.
func sparkName(table string) string {
	parts, plain := strings.Split(table, "."), regexp.MustCompile(`^[A-Za-z_]\w*$`)
	for i, part := range parts {
		if !plain.MatchString(part) {
			parts[i] = "`" + strings.ReplaceAll(part, "`", "``") + "`"
		}
	}
	return strings.Join(parts, ".")
}
