package routes

import (
	"errors"
	"fmt"
	"math"
	"net/http"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// request is the state of one request to the Iceberg catalog.
type request struct {
	*http.Request
	caller *call.Caller
	files  files
	image  *image.Image
	topics map[string]string // topic names by their firn.export.table; built on first use
}

func (r *request) listNamespaces() (document, error) {
	listed := [][]string{}
	// Namespaces are not nested, so only check that the parent exists.
	if parent := r.URL.Query().Get("parent"); parent != "" {
		_, err := r.tables(parent, 1)
		return document{"namespaces": listed}, err
	}
	for namespace, err := range r.files.directories(r.Context(), "") {
		if err == nil {
			_, err = r.tables(namespace, 1)
		}
		if err == nil {
			listed = append(listed, []string{namespace})
		} else if !errors.Is(err, errNoNamespace) {
			return nil, err
		}
	}
	return document{"namespaces": listed}, nil
}

func (r *request) loadNamespace() (document, error) {
	_, err := r.tables(r.PathValue("namespace"), 1)
	return document{"namespace": []string{r.PathValue("namespace")}, "properties": document{}}, err
}

func (r *request) listTables() (document, error) {
	identifiers, err := r.tables(r.PathValue("namespace"), math.MaxInt)
	return document{"identifiers": identifiers}, err
}

// tables returns up to limit tables of a namespace that the caller may read, or errNoNamespace if there are none.
func (r *request) tables(namespace string, limit int) (identifiers []document, _ error) {
	missing := fmt.Errorf("%w: %.300q", errNoNamespace, namespace)
	if !settings.IsTableName(namespace) {
		return nil, missing
	}
	for name, err := range r.files.directories(r.Context(), namespace+"/") {
		var topic string
		if err == nil {
			topic, err = r.topicOf(namespace, name)
		}
		switch {
		case errors.Is(err, errNoTable), errors.Is(err, errUnreadable):
		case err != nil:
			return nil, err
		case r.caller.May(access.Read, acl.Topic(topic)):
			identifiers = append(identifiers, document{"namespace": []string{namespace}, "name": name})
		}
		if len(identifiers) == limit {
			break
		}
	}
	if len(identifiers) == 0 {
		return nil, missing
	}
	return identifiers, nil
}

// topicOf returns the topic whose ACLs decide whether a table is listed. It downloads the table's metadata unless
// exactly one topic is configured to export to the table.
func (r *request) topicOf(namespace, name string) (string, error) {
	if r.topics == nil {
		r.topics = map[string]string{}
		for topic := range r.image.TopicInfos() {
			table := settings.ExportOf(topic.Configs).Table
			if _, contested := r.topics[table]; contested {
				r.topics[table] = ""
			} else {
				r.topics[table] = topic.Name
			}
		}
	}
	if topic := r.topics[namespace+"."+name]; topic != "" {
		_, err := r.files.newest(r.Context(), namespace, name)
		return topic, err
	}
	table, err := r.files.load(r.Context(), namespace, name)
	return table.topic, err
}

// loadTable returns a table's metadata. It checks Read on the topic that is recorded in the table itself, because any
// topic's settings could name the table.
func (r *request) loadTable() (document, error) {
	namespace, name := r.PathValue("namespace"), r.PathValue("table")
	table, err := r.files.load(r.Context(), namespace, name)
	if errors.Is(err, errUnreadable) && !r.caller.May(access.Describe, acl.Cluster()) {
		if topic, unknown := r.topicOf(namespace, name); unknown != nil || !r.caller.SeesTopic(topic) {
			err = noTable(namespace, name)
		}
	}
	if err != nil {
		return nil, err
	}
	if err = r.caller.Need(access.Read, acl.Topic(table.topic)); err != nil && !r.caller.SeesTopic(table.topic) {
		err = noTable(namespace, name)
	}
	if err != nil {
		return nil, err
	}
	r.caller.AuditRead(table.topic)
	return document{"metadata-location": table.file, "metadata": table.metadata, "config": document{}}, nil
}
