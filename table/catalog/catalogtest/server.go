package catalogtest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"github.com/firnlog/firn/table/iceberg"
)

const (
	// Prefix is the path that the catalog's configuration tells clients to use.
	Prefix = "/v1/catalogs/test"
	// idShift is added to the field ids that a client proposes.
	idShift = 100
)

// Server is an in-memory Iceberg REST catalog. It implements http.Handler.
type Server struct {
	// Access, if not nil, returns additional JSON members for table responses, such as "config".
	Access func() map[string]any

	warehouse string
	routes    *http.ServeMux

	mu         sync.Mutex // guards the fields below
	namespaces map[string]bool
	tables     map[string]*table
}

type table struct {
	metadata *iceberg.Metadata
	version  int
}

// New returns an empty catalog that puts tables at warehouse/NAMESPACE/TABLE.
func New(warehouse string) *Server {
	s := &Server{
		warehouse: warehouse, routes: http.NewServeMux(), namespaces: map[string]bool{}, tables: map[string]*table{},
	}
	for pattern, handler := range map[string]func(*http.Request) (int, any){
		"GET /v1/config":                                    s.config,
		"POST " + Prefix + "/namespaces":                    s.createNamespace,
		"GET " + Prefix + "/namespaces/{ns}":                s.loadNamespace,
		"POST " + Prefix + "/namespaces/{ns}/tables":        s.create,
		"GET " + Prefix + "/namespaces/{ns}/tables/{name}":  s.load,
		"POST " + Prefix + "/namespaces/{ns}/tables/{name}": s.commit,
	} {
		s.routes.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			s.mu.Lock()
			status, body := handler(r)
			s.mu.Unlock()
			Respond(w, status, body)
		})
	}
	return s
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.routes.ServeHTTP(w, r) }

// Respond writes a JSON response. With a status of 400 or more, body is the error's message.
func Respond(w http.ResponseWriter, status int, body any) {
	if status >= http.StatusBadRequest {
		body = map[string]any{"error": map[string]any{"message": fmt.Sprint(body), "type": "TestException", "code": status}}
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}

func (s *Server) config(*http.Request) (int, any) {
	return http.StatusOK, map[string]any{
		"defaults": map[string]string{}, "overrides": map[string]string{"prefix": strings.TrimPrefix(Prefix, "/v1/")},
	}
}

func (s *Server) createNamespace(r *http.Request) (int, any) {
	var request struct {
		Namespace []string `json:"namespace"`
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil || len(request.Namespace) == 0 {
		return http.StatusBadRequest, err
	}
	name := strings.Join(request.Namespace, "\x1f")
	parent := strings.Join(request.Namespace[:len(request.Namespace)-1], "\x1f")
	if parent != "" && !s.namespaces[parent] {
		return http.StatusNotFound, "no such parent namespace"
	}
	if s.namespaces[name] {
		return http.StatusConflict, "the namespace exists"
	}
	s.namespaces[name] = true
	return http.StatusOK, request
}

func (s *Server) loadNamespace(r *http.Request) (int, any) {
	if !s.namespaces[r.PathValue("ns")] {
		return http.StatusNotFound, "no such namespace"
	}
	return http.StatusOK, map[string]any{"namespace": strings.Split(r.PathValue("ns"), "\x1f")}
}

func (s *Server) create(r *http.Request) (int, any) {
	var request struct {
		Name, Location string
		Schema         iceberg.Schema
		Spec           iceberg.Spec `json:"partition-spec"`
		Staged         bool         `json:"stage-create"`
		Properties     map[string]string
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil || request.Staged {
		return http.StatusBadRequest, err
	}
	name := r.PathValue("ns") + "/" + request.Name
	switch {
	case !s.namespaces[r.PathValue("ns")]:
		return http.StatusNotFound, "no such namespace"
	case s.tables[name] != nil:
		return http.StatusConflict, "the table exists"
	}
	for i := range request.Spec.Fields {
		request.Spec.Fields[i].SourceID += idShift
	}
	delete(request.Properties, "format-version")
	data, err := json.Marshal(map[string]any{
		"format-version": 2, "table-uuid": iceberg.NewUUID(), "properties": request.Properties,
		"location":       cmp.Or(request.Location, s.warehouse+"/"+strings.ReplaceAll(name, "\x1f", "/")),
		"last-column-id": shift(request.Schema.Fields), "schemas": []any{request.Schema},
		"partition-specs": []any{request.Spec}, "last-partition-id": 999 + len(request.Spec.Fields),
		"default-sort-order-id": 0, "sort-orders": json.RawMessage(`[{"order-id":0,"fields":[]}]`),
	})
	created := &table{metadata: new(iceberg.Metadata)}
	if err := errors.Join(err, json.Unmarshal(data, created.metadata)); err != nil {
		return http.StatusBadRequest, err
	}
	s.tables[name] = created
	return http.StatusOK, s.describe(created)
}

func shift(fields []iceberg.Field) (highest int) {
	for i := range fields {
		fields[i].ID += idShift
		highest = max(highest, fields[i].ID, shift(fields[i].Children))
	}
	return highest
}

func (s *Server) describe(t *table) map[string]any {
	response := map[string]any{}
	if s.Access != nil {
		response = s.Access()
	}
	response["metadata"] = t.metadata
	response["metadata-location"] = fmt.Sprintf("%s/metadata/%05d.metadata.json", t.metadata.Location, t.version)
	return response
}

func (s *Server) load(r *http.Request) (int, any) {
	t := s.tables[r.PathValue("ns")+"/"+r.PathValue("name")]
	if t == nil {
		return http.StatusNotFound, "no such table"
	}
	return http.StatusOK, s.describe(t)
}

func (s *Server) commit(r *http.Request) (int, any) {
	t := s.tables[r.PathValue("ns")+"/"+r.PathValue("name")]
	if t == nil {
		return http.StatusNotFound, "no such table"
	}
	var commit iceberg.Commit
	if err := json.NewDecoder(r.Body).Decode(&commit); err != nil {
		return http.StatusBadRequest, err
	}
	next, err := t.metadata.Apply(commit)
	if errors.Is(err, iceberg.ErrConflict) {
		return http.StatusConflict, err
	} else if err != nil {
		return http.StatusBadRequest, err
	}
	t.metadata, t.version = next, t.version+1
	return http.StatusOK, s.describe(t)
}
