package registry

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/schema/subjectname"
	"github.com/firnlog/firn/internal/security/access"
)

const contentType = "application/vnd.schemaregistry.v1+json"

// handler serves a request and returns the value to encode as the response body.
type handler func(*request) (any, error)

// rawText is a response body that is sent without JSON encoding.
type rawText string

type route struct {
	method string
	path   []string // a segment in braces matches any text
	permit permission
	handle handler
}

// API serves the REST API of Confluent's schema registry.
type API struct {
	store   Store
	stores  *Stores // if set, each request's registry is chosen from stores, and store is ignored
	metrics *Metrics
	routes  []route
}

// New returns an API that serves the schemas in store. metrics may be nil.
func New(store Store, metrics *Metrics) *API {
	a := &API{store: store, metrics: metrics}
	add := a.add
	add("GET", "/schemas/ids/{id}", onResults, getByID)
	add("GET", "/schemas/ids/{id}/schema", onResults, textOf(getByID))
	add("GET", "/schemas/ids/{id}/subjects", onResults, listSubjectsOfID)
	add("GET", "/schemas/ids/{id}/versions", onResults, listVersionsOfID)
	add("GET", "/schemas/guids/{guid}", onResults, getByID)
	add("GET", "/schemas/guids/{guid}/ids", onResults, listIDsOfGUID)
	add("GET", "/schemas/types", onResults, constant([]string{format.JSON, format.Protobuf, format.Avro}))
	add("GET", "/schemas", onResults, listSchemas)
	add("GET", "/subjects", onResults, listSubjects)
	add("POST", "/subjects/{subject}", onSubject(access.Describe), inAnyContext(findVersion))
	add("DELETE", "/subjects/{subject}", onSubject(access.Delete), deleteSubject)
	add("GET", "/subjects/{subject}/metadata", onSubject(access.Describe), findByMetadata)
	add("GET", "/subjects/{subject}/versions", onSubject(access.Describe), listVersions)
	add("POST", "/subjects/{subject}/versions", onSubject(access.Write), register)
	add("GET", "/subjects/{subject}/versions/{version}", onResults, inAnyContext(getVersion))
	add("DELETE", "/subjects/{subject}/versions/{version}", onSubject(access.Delete), deleteVersion)
	add("GET", "/subjects/{subject}/versions/{version}/schema", onResults, inAnyContext(textOf(getVersion)))
	add("GET", "/subjects/{subject}/versions/{version}/referencedby", onSubject(access.Describe), listReferrers)
	add("POST", "/compatibility/subjects/{subject}/versions", onSubject(access.Describe), checkCompatibility)
	add("POST", "/compatibility/subjects/{subject}/versions/{version}", onSubject(access.Describe), checkCompatibility)
	for _, scope := range []string{"", "/{subject}"} {
		add("GET", "/config"+scope, onSettings(access.Describe), getConfig)
		add("PUT", "/config"+scope, onSettings(access.AlterConfigs), setConfig)
		add("DELETE", "/config"+scope, onSettings(access.AlterConfigs), deleteConfig)
		add("GET", "/mode"+scope, onSettings(access.Describe), getMode)
		add("PUT", "/mode"+scope, onSettings(access.AlterConfigs), setMode)
		add("DELETE", "/mode"+scope, onSettings(access.AlterConfigs), deleteMode)
	}
	add("GET", "/contexts", onResults, listContexts)
	add("GET POST", "/", onResults, constant(struct{}{}))
	return a
}

func (a *API) add(methods, path string, permit permission, handle handler) {
	for method := range strings.FieldsSeq(methods) {
		a.routes = append(a.routes, route{method, strings.Split(path[1:], "/"), permit, handle})
	}
}

// Patterns returns the method and the path of each route.
func (a *API) Patterns() (patterns []string) {
	for _, route := range a.routes {
		patterns = append(patterns, route.method+" /"+strings.Join(route.path, "/"))
	}
	return patterns
}

func constant(document any) handler { return func(*request) (any, error) { return document, nil } }

// WithIdentity adds the routes under /v1/metadata, and returns the API. It must be called before Serve.
func (a *API) WithIdentity(clusterID func() string, version string) *API {
	scope := func(*request) (any, error) {
		clusters := map[string]string{"kafka-cluster": clusterID(), "schema-registry-cluster": "schema-registry"}
		return map[string]any{"scope": map[string]any{"path": []string{}, "clusters": clusters}}, nil
	}
	a.add("GET", "/v1/metadata/id", onResults, scope)
	a.add("GET", "/v1/metadata/version", onResults, constant(map[string]string{"version": version}))
	return a
}

// Serve serves a request of an authenticated caller. A nil caller has all permissions.
func (a *API) Serve(w http.ResponseWriter, r *http.Request, caller *call.Caller) {
	document, err := a.dispatch(&request{
		Reader: *NewReader(a.store, caller), http: r, ctx: r.Context(), parameters: r.URL.Query(),
	})
	if err == nil {
		err = call.KeepResponse(r, responseMemory(document))
	}
	if err != nil {
		status := http.StatusInternalServerError
		if call.IsRejection(err) {
			status = call.StatusOf(err)
		}
		a.Fail(w, status, err)
		return
	}
	mediaType := contentType
	if r.Header.Get("Accept") == "application/json" {
		mediaType = "application/json"
	}
	a.respond(w, http.StatusOK, mediaType, document)
}

// Fail writes an error response. A *registry.Error determines its own HTTP status; any other error is sent with status.
func (a *API) Fail(w http.ResponseWriter, status int, err error) {
	failure, ok := errors.AsType[*registry.Error](err)
	if !ok {
		failure = &registry.Error{Code: status, Message: err.Error()}
	}
	a.respond(w, failure.Status(), contentType, failure)
}

// respond writes a response and counts it in the metrics. It ignores write errors, which cannot be reported to the
// client.
func (a *API) respond(w http.ResponseWriter, status int, mediaType string, document any) {
	a.metrics.count(status)
	w.Header().Set("Content-Type", mediaType)
	w.WriteHeader(status)
	_ = encode(w, document)
}

// dispatch finds and serves the route of a request. It avoids http.ServeMux, which redirects paths with "." or "//" and
// whose errors are not JSON.
func (a *API) dispatch(r *request) (any, error) {
	path := strings.Split(strings.Trim(r.http.URL.EscapedPath(), "/"), "/")
	for i := range path {
		path[i], _ = url.PathUnescape(path[i]) // cannot fail: EscapedPath returns a valid encoding
	}
	path, err := a.scope(r, path)
	if err != nil {
		return nil, err
	}
	if len(path) > 2 && path[0] == "contexts" {
		r.context, path = subjectname.ContextPrefix(path[1]), path[2:]
		// /config and /mode without a subject apply to the context itself.
		if r.subject, err = registry.ParseSubject(r.context); err != nil {
			return nil, err
		}
	}
	r.setTopic(r.http.Header.Get(schema.TopicHeader))
	matches := func(pattern, segment string) bool {
		return pattern == segment || segment != "" && strings.HasPrefix(pattern, "{")
	}
	status := http.StatusNotFound
	for _, route := range a.routes {
		if !slices.EqualFunc(route.path, path, matches) {
			continue
		}
		if route.method != r.http.Method && (route.method != http.MethodGet || r.http.Method != http.MethodHead) {
			status = http.StatusMethodNotAllowed
			continue
		}
		if err := r.bind(route.path, path); err != nil {
			return nil, err
		}
		return route.serve(r)
	}
	return nil, registry.Errorf(status, "HTTP %d %s", status, http.StatusText(status))
}
