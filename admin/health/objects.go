package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/view"
)

// DamagedObjects are the objects of a partition that a node has found missing or corrupt.
type DamagedObjects struct {
	Topic     string
	Partition int32
	Count     int
	Offsets   string // such as "0 to 99, 200 to 299"
	Failure   string `json:",omitempty"` // why the repair of the objects failed
}

// maxDamagedPartitions is how many partitions a finding names with their offsets.
const maxDamagedPartitions = 8

// objects reports missing or corrupt objects in the bucket. It counts each object once, even if both a verification and
// several replicas have found it.
func (j *judge) objects() {
	s := j.topicsWith(func(r *Report) []Trouble {
		if len(r.Verified.Bad) == 0 || !r.Verified.Holds(j.Reports) {
			return nil
		}
		return r.Verified.Bad
	})
	partitions := map[string]DamagedObjects{}
	for i := range j.Reports {
		for _, damaged := range j.Reports[i].Objects {
			name := fmt.Sprintf("%s-%d", damaged.Topic, damaged.Partition)
			known := partitions[name]
			if damaged.Count > known.Count {
				known, damaged = damaged, known
			}
			known.Failure = cmp.Or(known.Failure, damaged.Failure)
			partitions[name] = known
			s.addBroker(j.Reports[i].Node)
		}
	}
	var places []string
	count, failure := 0, ""
	for _, name := range slices.Sorted(maps.Keys(partitions)) {
		damaged := partitions[name]
		count += damaged.Count
		s.topics.add(damaged.Topic, j.sight.Topic)
		if j.sight.Topic(damaged.Topic) && len(places) < maxDamagedPartitions {
			places, failure = append(places, "offsets "+damaged.Offsets+" of "+name), cmp.Or(failure, damaged.Failure)
		}
	}
	s.count = max(s.count, count)
	what := "Checks found " + s.of("object") + " missing or corrupt in the bucket" +
		because(strings.Join(places, "; ")) + "."
	if failure != "" {
		what += " The repair has failed" + because(failure) + "."
	}
	j.find("objects_damaged", view.Critical, s, what,
		"The leader uploads what an in-sync replica still has, and local retention waits for that. `firn tier verify` "+
			"lists the objects that remain: restore them from a backup or from an earlier object version, and verify again. "+
			"To give the records up before the disks fill, use `firn topic trim` and `firn undo drop`.")
}
