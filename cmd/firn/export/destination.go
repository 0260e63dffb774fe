package export

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/tiering/objectstore"
)

// destination is a table's location: an object store URL or a directory. With a catalog, the URL may be empty.
type destination struct {
	url            storeurl.URL
	catalog, table string
}

func parseDestination(to, catalog, table string) (d destination, err error) {
	if to != "" || catalog == "" {
		d, err = parseLocation(to)
	}
	// If catalog names a file, make its path absolute: the plan may be run from another directory.
	if _, statErr := os.Stat(catalog); statErr == nil && err == nil {
		catalog, err = filepath.Abs(catalog)
	}
	d.catalog, d.table = catalog, table
	return d, err
}

func parseLocation(text string) (destination, error) {
	if !strings.Contains(text, "://") {
		folder, err := filepath.Abs(text)
		return destination{url: storeurl.URL{URL: url.URL{Scheme: storeurl.File, Path: folder}}}, err
	}
	parsed, err := storeurl.Parse(text)
	if err != nil || parsed.Location() == "" {
		// The error omits the text, which may contain a secret.
		return destination{}, fmt.Errorf("the destination must be a directory, %s, and must not contain credentials; "+
			"for HDFS and others, export to a directory and copy it", storeurl.Forms())
	}
	return destination{url: parsed}, nil
}

func (d destination) isDirectory() bool { return d.url.Scheme == "file" && d.catalog == "" }

// String returns the table name or location in the form that query engines use.
func (d destination) String() string {
	if d.catalog != "" {
		return d.table
	}
	if d.isDirectory() {
		return filepath.Clean(d.url.Path)
	}
	return d.url.Location()
}

// scratch returns the directory for scratch files. It prefers a local destination, because $TMPDIR may be in memory.
func (d destination) scratch() string {
	if d.isDirectory() {
		return d.url.Path
	}
	return os.TempDir()
}

// checkOutside rejects a destination inside the cluster's own prefix in the bucket.
func (d destination) checkOutside(cluster kafka.UUID) error {
	if slices.Contains(strings.Split(d.url.Path, "/"), cluster.Hex()) {
		return fmt.Errorf("%s is inside the cluster's own prefix, where firn treats other files as orphaned objects: "+
			"export to a prefix outside it", d)
	}
	return nil
}

func storeDependencies(warnings io.Writer) objectstore.Dependencies {
	return objectstore.Dependencies{
		Logger:     slog.New(slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelError})),
		Registerer: prometheus.NewRegistry(), FS: vfs.Shared(),
		Rand: rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), uint64(os.Getpid()))),
	}
}

func thisRunner() export.Runner {
	host, _ := os.Hostname()
	return export.Runner{Host: cli.OrDash(host), PID: os.Getpid()}
}

// isDead reports whether another export process ran on this machine and has exited.
func isDead(other export.Runner) bool {
	return other.Host == thisRunner().Host && other.PID > 0 && errors.Is(syscall.Kill(other.PID, 0), syscall.ESRCH)
}
