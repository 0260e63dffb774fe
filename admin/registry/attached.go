package registry

import (
	"net/http"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/subjectname"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// Stores provides a cluster's schema registries. Of takes the id of an attached cluster, or the zero id for the
// cluster's own registry.
type Stores struct {
	Image func() *image.Image
	Of    func(source kafka.UUID) Store
}

// Source returns a schema.Source that decodes a topic's records with the registry that id selects (see Stores). It
// makes no permission checks. schemaContext is the name of the context to use, or "" to choose one by the topic.
func (s *Stores) Source(id kafka.UUID, topic, schemaContext string) schema.Source {
	reader := s.reader(id, nil)
	reader.setTopic(topic)
	if schemaContext != "" {
		reader.topicContext = subjectname.ContextPrefix(schemaContext)
	}
	return source{reader}
}

// Sees returns a function that reports whether a caller may read the schemas of a subject.
func (s *Stores) Sees(id kafka.UUID, c *call.Caller) func(subject string) bool {
	reader := s.reader(id, c)
	return func(subject string) bool { return !reader.hides(subject) }
}

func (s *Stores) reader(id kafka.UUID, c *call.Caller) *Reader {
	reader := NewReader(s.Of(id), c)
	if attachment, found := s.Image().Attachment(id); found {
		reader.topicPrefix = attachment.Prefix
	}
	reader.source, reader.image = id, s.Image
	return reader
}

// choose returns a Reader for the registry of the given attached cluster. If cluster is empty, it uses the registry of
// the topic in the request's schema.TopicHeader or, without that header, the default registry.
func (s *Stores) choose(r *http.Request, cluster string, c *call.Caller) (*Reader, error) {
	img := s.Image()
	if cluster == "" {
		return s.reader(img.SchemasOf(r.Header.Get(schema.TopicHeader)), c), nil
	}
	for _, a := range img.Attachments() {
		if cluster == a.Cluster.String() || strings.EqualFold(cluster, a.Cluster.Hex()) {
			return s.reader(a.Cluster, c), nil
		}
	}
	return nil, registry.Errorf(http.StatusNotFound, "The cluster %.40q is not attached: see `firn tier status`.", cluster)
}

// WithAttached makes the API also serve the registries of attached clusters, and returns the API. It must be called
// before Serve.
func (a *API) WithAttached(stores *Stores) *API {
	a.stores = stores
	return a
}

// scope chooses the registry of a request, and returns its path without /attached/CLUSTER.
func (a *API) scope(r *request, path []string) ([]string, error) {
	if a.stores == nil {
		return path, nil
	}
	var cluster string
	if len(path) >= 2 && path[0] == "attached" {
		if cluster, path = path[1], path[2:]; len(path) == 0 {
			path = []string{""}
		}
	}
	reader, err := a.stores.choose(r.http, cluster, r.caller)
	if err == nil {
		r.Reader = *reader
	}
	return path, err
}

// readOnly reports whether the schemas belong to an attached cluster, or to the source of a link.
func (r *Reader) readOnly() bool { return !r.source.IsZero() || r.linked() }

func (r *Reader) linked() bool {
	if r.image == nil {
		return false
	}
	topic, found := r.image().SchemasTopic(r.source)
	return found && topic.Linked()
}

// mode returns the registry mode, such as READWRITE, that applies to a subject. Attached and linked registries are
// read-only.
func (r *Reader) mode(state *registry.State, subject string) string {
	if r.readOnly() {
		return registry.ReadOnly
	}
	return state.EffectiveMode(subject)
}

// checkUploaded returns a retriable error if an attached cluster may have assigned the given schema id but not uploaded
// the schema yet. Records can reach the bucket before their schema, and clients treat "not found" as final. If number
// is 0, it fails if any reserved id is not uploaded yet.
func (r *Reader) checkUploaded(state *registry.State, number int32) error {
	if r.source.IsZero() {
		return nil
	}
	topic, found := r.image().SchemasTopic(r.source)
	if !found {
		return nil
	}
	highest, last := state.Stats().HighestID, settings.RegistryID(topic.Configs, settings.RegistryLastID)
	if number == 0 {
		number = highest + 1
	}
	if number <= highest || int64(number) > last {
		return nil
	}
	return registry.Errorf(registry.StoreError, "The attached cluster %s has reserved schema ids up to %d, but has "+
		"uploaded them only up to %d: retry later.", r.source.Hex(), last, highest)
}
