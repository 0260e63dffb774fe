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
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/tiering/objectstore"
)

// destination is where a table lies: the URL of an object store or a folder. With a catalog, the URL may be empty.
type destination struct {
	url            url.URL
	catalog, table string
}

func parseDestination(to, catalog, table string) (d destination, err error) {
	if to != "" || catalog == "" {
		d, err = parseLocation(to)
	}
	if _, statErr := os.Stat(catalog); statErr == nil && err == nil { // a printed plan is used in other directories
		catalog, err = filepath.Abs(catalog)
	}
	d.catalog, d.table = catalog, table
	return d, err
}

func parseLocation(text string) (destination, error) {
	if !strings.Contains(text, "://") {
		folder, err := filepath.Abs(text)
		return destination{url: url.URL{Scheme: "file", Path: folder}}, err
	}
	parsed, err := url.Parse(text)
	if err != nil || !slices.Contains([]string{"s3", "minio", "file"}, parsed.Scheme) {
		// The text is not repeated: it may hold a secret.
		return destination{}, errors.New("the destination must be a directory, s3://BUCKET/PREFIX or " +
			"minio://BUCKET/PREFIX; for HDFS and others, export to a directory and copy it")
	}
	return destination{url: *parsed}, nil
}

func (d destination) isFolder() bool { return d.url.Scheme == "file" && d.catalog == "" }

// String names the place as readers of the table do.
func (d destination) String() string {
	if d.catalog != "" {
		return d.table
	}
	if d.isFolder() {
		return filepath.Clean(d.url.Path)
	}
	return "s3://" + d.url.Host + strings.TrimSuffix(d.url.Path, "/")
}

// scratch is the table's own disk where it has one: $TMPDIR may be memory.
func (d destination) scratch() string {
	if d.isFolder() {
		return d.url.Path
	}
	return os.TempDir()
}

// checkOutside refuses the folder in which a cluster keeps its history.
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

// isDead tells that a runner was a process of this machine, and has ended.
func isDead(other export.Runner) bool {
	return other.Host == thisRunner().Host && other.PID > 0 && errors.Is(syscall.Kill(other.PID, 0), syscall.ESRCH)
}
