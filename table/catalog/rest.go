package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

// rest implements iceberg.Catalog for one table in a REST catalog. It is safe for concurrent use.
type rest struct {
	client *client
	own    config // the user's properties
	// Merged in increasing precedence: the catalog's defaults, the user's properties, the catalog's overrides.
	config    config
	root      string // the path prefix of requests: /v1 plus the catalog's prefix
	separator string // the URL-escaped separator between namespace levels
	namespace []string
	name      string
	to        *storeurl.URL // the location from --to; may be nil
	deps      objectstore.Dependencies

	cannotVend atomic.Bool // true once the catalog has rejected a request for vended credentials

	mu      sync.Mutex // guards the fields below
	storage *iceberg.Storage
	stores  []*objectstore.Store // all stores opened so far; several if the table was recreated at another location
}

// tableResponse is the catalog's response to a request that loads, creates or commits to a table.
type tableResponse struct {
	MetadataLocation string            `json:"metadata-location"`
	Metadata         *iceberg.Metadata `json:"metadata"`
	access
}

func openREST(ctx context.Context, options Options, to *storeurl.URL) (*Handle, error) {
	c, err := loadConfig(options.Catalog)
	if err != nil {
		return nil, err
	}
	levels := strings.Split(options.Table, ".")
	if len(levels) < 2 || slices.Contains(levels, "") {
		return nil, errors.New("--catalog needs --table NAMESPACE.TABLE")
	}
	if c.isAmazon() && options.Table != strings.ToLower(options.Table) {
		return nil, fmt.Errorf("names in Glue and S3 Tables are lower-case: use --table %s", strings.ToLower(options.Table))
	}
	r := &rest{namespace: levels[:len(levels)-1], name: levels[len(levels)-1], to: to, deps: options.Store}
	if r.client, err = newClient(ctx, c); err != nil {
		return nil, err
	}
	if err := r.configure(ctx, c); err != nil {
		return nil, errors.Join(err, r.close())
	}
	return &Handle{
		Catalog: r, URI: c["uri"], Warehouse: c["warehouse"], SelfMaintained: r.selfMaintained(), close: r.close,
		ASCIINames: r.config.isAmazon() || r.config.isBigLake(),
	}, nil
}

// selfMaintained reports whether the catalog is Amazon S3 Tables, reached directly or through Glue. That service
// compacts tables and expires snapshots itself.
func (r *rest) selfMaintained() bool {
	return r.config["rest.signing-name"] == "s3tables" || strings.Contains(r.config["warehouse"], "s3tablescatalog")
}

// configure fetches the catalog's /v1/config and merges it with the user's properties in own. The catalog cannot
// override the authentication settings.
func (r *rest) configure(ctx context.Context, own config) error {
	path := "/v1/config"
	if own["warehouse"] != "" {
		path += "?warehouse=" + strings.ReplaceAll(url.QueryEscape(own["warehouse"]), "+", "%20")
	}
	var response struct{ Defaults, Overrides config }
	if err := r.client.get(ctx, path, &response); statusOf(err) == http.StatusNotFound {
		return fmt.Errorf("%w; check the catalog's uri and warehouse", err)
	} else if err != nil {
		return err
	}
	r.own, r.config = own, config{}
	for _, layer := range []config{response.Defaults, own, response.Overrides} {
		maps.Copy(r.config, layer)
	}
	uri, _, err := parseURI(r.config["uri"])
	if err != nil || strings.HasPrefix(own["uri"], "https:") && !strings.HasPrefix(uri, "https:") {
		return errors.New("the catalog overrides its uri with one that is invalid or lacks TLS")
	}
	if r.client.tokens.google && !storeurl.IsGoogle(uri) {
		return errors.New("the catalog overrides its uri, but rest.auth.type=google sends its tokens only to " +
			"https://*.googleapis.com: use token or credential")
	}
	r.client.base = uri
	// A prefix may have several path segments, and is already escaped.
	r.root = strings.TrimSuffix("/v1/"+strings.Trim(r.config["prefix"], "/"), "/")
	r.separator = cmp.Or(r.config["namespace-separator"], "%1F")
	return nil
}

func (r *rest) close() error {
	r.client.http.CloseIdleConnections()
	r.mu.Lock()
	defer r.mu.Unlock()
	var err error
	for _, store := range r.stores {
		err = errors.Join(err, store.Close())
	}
	r.stores = nil
	return err
}

func (r *rest) namespacePath(levels []string) string {
	escaped := make([]string, len(levels))
	for i, level := range levels {
		escaped[i] = url.PathEscape(level)
	}
	return r.root + "/namespaces/" + strings.Join(escaped, r.separator)
}

func (r *rest) tablePath() string {
	return r.namespacePath(r.namespace) + "/tables/" + url.PathEscape(r.name)
}

// Load implements iceberg.Catalog.
func (r *rest) Load(ctx context.Context) (*iceberg.Table, error) {
	var response tableResponse
	err := r.withCredentials(func(c *client) error { return c.get(ctx, r.tablePath(), &response) })
	if statusOf(err) == http.StatusNotFound {
		return nil, fmt.Errorf("%w: %w", iceberg.ErrNoTable, err)
	} else if err != nil {
		return nil, err
	}
	return r.table(ctx, &response)
}

// Create implements iceberg.Catalog. It does not use staged creation (stage-create), because Glue rejects that.
func (r *rest) Create(ctx context.Context, definition iceberg.Definition) (*iceberg.Table, error) {
	definition.LowerCase = r.config.isAmazon()
	schema, spec, err := definition.Layout()
	if err != nil {
		return nil, err
	}
	if err := r.ensureNamespace(ctx, r.namespace); err != nil {
		return nil, err
	}
	optional := map[string]string{}
	if !r.selfMaintained() { // otherwise the catalog keeps a metadata file for every commit, forever
		optional[iceberg.PropertyDeleteVersions], optional[iceberg.PropertyPreviousVersions] = "true", "10"
	}
	request := map[string]any{
		"name": r.name, "schema": schema, "partition-spec": spec, "stage-create": false,
	}
	if r.to != nil {
		request["location"] = r.to.Location()
	}
	var response tableResponse
	send := func(c *client) error {
		// A repeated creation does no harm: at most one succeeds.
		return retry.Do(ctx, while(isTemporary), func() error {
			return c.post(ctx, r.namespacePath(r.namespace)+"/tables", request, &response)
		})
	}
	err = r.withCredentials(func(c *client) error {
		for {
			properties := map[string]string{"format-version": "2"}
			maps.Copy(properties, optional)
			maps.Copy(properties, definition.Properties)
			request["properties"] = properties
			if err := send(c); !dropRejected(optional, err) {
				return err
			}
		}
	})
	if statusOf(err) == http.StatusBadRequest {
		return nil, r.explainCreation(err, definition)
	} else if err != nil {
		return nil, err
	}
	return r.table(ctx, &response)
}

// dropRejected deletes the table properties that a catalog names in its rejection of a request, and reports whether
// there were any. Unity Catalog rejects the properties that it manages itself.
func dropRejected(properties map[string]string, err error) bool {
	count := len(properties)
	if statusOf(err) == http.StatusBadRequest {
		maps.DeleteFunc(properties, func(name, _ string) bool { return strings.Contains(err.Error(), name) })
	}
	return len(properties) < count
}

func (r *rest) ensureNamespace(ctx context.Context, levels []string) error {
	err := r.client.get(ctx, r.namespacePath(levels), nil)
	// A user who may not read the namespace may still be allowed to create tables.
	if err == nil || statusOf(err) == http.StatusForbidden {
		return nil
	}
	if statusOf(err) != http.StatusNotFound {
		return err
	}
	if len(levels) > 1 {
		if err := r.ensureNamespace(ctx, levels[:len(levels)-1]); err != nil {
			return err
		}
	}
	err = retry.Do(ctx, while(isTemporary), func() error {
		return r.client.post(ctx, r.root+"/namespaces", map[string]any{"namespace": levels, "properties": config{}}, nil)
	})
	if statusOf(err) == http.StatusConflict {
		return nil
	}
	return err
}

// Commit implements iceberg.Catalog.
func (r *rest) Commit(ctx context.Context, base *iceberg.Table, commit iceberg.Commit) (*iceberg.Table, error) {
	request := struct {
		Identifier map[string]any `json:"identifier"`
		iceberg.Commit
	}{map[string]any{"namespace": r.namespace, "name": r.name}, commit}
	var response tableResponse
	// Retry only a throttled commit, which was certainly not applied. After any other failure, the caller must reload the
	// table before it retries.
	err := retry.Do(ctx, while(isThrottled), func() error { return r.client.post(ctx, r.tablePath(), request, &response) })
	switch {
	case statusOf(err) == http.StatusConflict:
		return nil, fmt.Errorf("%w: %w", iceberg.ErrConflict, err)
	case err != nil:
		_ = retry.Sleep(ctx, retryAfter(err)) // if ctx is cancelled, the next request reports it
		return nil, r.config.explainSize(r.explainCommit(err), base)
	case response.Metadata == nil:
		return nil, errors.New("the catalog's response to a commit has no metadata")
	}
	return r.tableIn(base.Storage, &response), nil
}

func (r *rest) table(ctx context.Context, response *tableResponse) (*iceberg.Table, error) {
	if response.Metadata == nil {
		return nil, errors.New("the catalog's response has no table metadata")
	}
	storage, err := r.storageOf(ctx, response.Metadata.Location, response.access)
	if err != nil {
		return nil, err
	}
	return r.tableIn(storage, response), nil
}

func (r *rest) tableIn(storage *iceberg.Storage, response *tableResponse) *iceberg.Table {
	return &iceberg.Table{
		Metadata: response.Metadata, MetadataLocation: response.MetadataLocation, Storage: storage,
		LowerCase: r.config.isAmazon(), MaxMetadataBytes: r.config.maxMetadataBytes(),
	}
}
