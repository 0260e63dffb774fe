package health

import (
	"strings"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/settings"
)

func (j *judge) occupants() {
	s, first := j.nodesWith(func(r *Report) bool { return len(r.Occupants) > 0 })
	if first == nil {
		return
	}
	all := strings.Join(first.Occupants, ",")
	j.find("bucket_occupied", view.Warning, s,
		"This cluster was created empty, but its object store has data of cluster "+all+", which nobody has restored.",
		"If that cluster's disks are lost, stop this one, move its directories away and run `firn restore --cluster "+
			first.Occupants[0]+"`. If both clusters are intended, set `"+settings.OtherClusters+"="+all+
			"` in the configuration or as a dynamic cluster default.")
}
