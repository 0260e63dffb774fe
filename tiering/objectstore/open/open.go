package open

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/azure"
	"github.com/firnlog/firn/tiering/objectstore/directory"
	"github.com/firnlog/firn/tiering/objectstore/gcs"
	"github.com/firnlog/firn/tiering/objectstore/s3"
)

// kinds maps each URL scheme of package storeurl to its back end.
var kinds = map[string]struct {
	connect objectstore.Connect
	// properties returns the Iceberg properties for query engines. It is nil if they need none.
	properties func(context.Context, storeurl.URL) (map[string]string, error)
}{
	storeurl.S3:     {s3.Connect, s3.Properties},
	storeurl.Minio:  {s3.Connect, s3.Properties},
	storeurl.Azure:  {azure.Connect, azure.Properties},
	storeurl.Google: {gcs.Connect, gcs.Properties},
	storeurl.File:   {directory.Connect, nil},
	storeurl.Memory: {objectstore.ConnectMemory, nil},
}

func connect(ctx context.Context, location storeurl.URL, setup objectstore.Setup) (objectstore.Backend, error) {
	return kinds[location.Scheme].connect(ctx, location, setup)
}

// Store is objectstore.Open for any kind of store.
func Store(ctx context.Context, url string, deps objectstore.Dependencies) (*objectstore.Store, error) {
	return objectstore.Open(ctx, connect, url, deps)
}

// ForReading is objectstore.OpenForReading for any kind of store.
func ForReading(ctx context.Context, url string, deps objectstore.Dependencies) (*objectstore.Store, error) {
	return objectstore.OpenForReading(ctx, connect, url, deps)
}

// AsGuest is objectstore.OpenAsGuest for any kind of store.
func AsGuest(ctx context.Context, url, own string, deps objectstore.Dependencies) (*objectstore.Store, error) {
	return objectstore.OpenAsGuest(ctx, connect, url, own, deps)
}

// Unprobed is objectstore.OpenUnprobed for any kind of store.
func Unprobed(ctx context.Context, url string, deps objectstore.Dependencies) (*objectstore.Store, error) {
	return objectstore.OpenUnprobed(ctx, connect, url, deps)
}

// Properties returns the Iceberg properties that a query engine needs to reach a store, apart from credentials.
func Properties(ctx context.Context, url string) (map[string]string, error) {
	if url == "" {
		return map[string]string{}, nil
	}
	location, err := storeurl.Parse(url)
	if err != nil || kinds[location.Scheme].properties == nil {
		return map[string]string{}, err
	}
	properties, err := kinds[location.Scheme].properties(ctx, location)
	maps.DeleteFunc(properties, func(_, value string) bool { return value == "" })
	return properties, err
}

// ForCommand is ForReading for a program that has no log or metrics. The caller closes the store.
func ForCommand(ctx context.Context, url string) (*objectstore.Store, error) {
	return ForReading(ctx, url, commandDependencies(nil))
}

// Foreign is objectstore.OpenForeign for any kind of store, and a program that has no log or metrics. transport may be
// nil. The caller closes the store.
func Foreign(ctx context.Context, url string, transport http.RoundTripper) (*objectstore.Store, error) {
	return objectstore.OpenForeign(ctx, connect, url, commandDependencies(transport))
}

func commandDependencies(transport http.RoundTripper) objectstore.Dependencies {
	return objectstore.Dependencies{
		Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(), FS: vfs.OS(),
		Rand: rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), uint64(os.Getpid()))), Transport: transport,
	}
}
