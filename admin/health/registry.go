package health

import (
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
)

// Registry is the state of a node's schema registry listener.
type Registry struct {
	Error   string `json:",omitempty"` // why the node cannot read _schemas
	Skipped int    `json:",omitempty"` // number of ignored records in _schemas
}

func (j *judge) registry() {
	if s, first := j.nodesWith(func(r *Report) bool { return r.Registry != nil && r.Registry.Error != "" }); first != nil {
		j.find("registry_unavailable", view.Warning, s,
			human.Count(s.count, "node")+" cannot read _schemas, and {serves|serve} only known schema ids. "+
				first.Registry.Error,
			"Check that `firn topic describe _schemas` shows a leader, and that it reaches the object store.")
	}
	if s, first := j.nodesWith(func(r *Report) bool { return r.Registry != nil && r.Registry.Skipped > 0 }); first != nil {
		j.find("registry_records_skipped", view.Notice, s,
			"The schema registry ignores "+human.Count(first.Registry.Skipped, "record")+" of _schemas: it reads neither "+
				"invalid records nor unknown key types.",
			"Inspect them with `firn consume _schemas`.")
	}
}
