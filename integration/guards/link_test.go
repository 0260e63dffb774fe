//go:build integration

package guards

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/link/groups"
	"github.com/firnlog/firn/internal/memory"
)

func TestASourceWithLittleMemoryAcceptsALinksRequestForOffsets(t *testing.T) {
	const topics = 1000
	name := strings.Repeat("n", 60)
	asked := slices.Repeat([]kmsg.OffsetFetchRequestGroupTopic{{Topic: name, Partitions: []int32{0}}}, topics)
	cost, _ := costOf(&kmsg.OffsetFetchRequest{
		Version: 8, Groups: slices.Repeat([]kmsg.OffsetFetchRequestGroup{{Group: name, Topics: asked}}, groups.MaxOffsets/topics),
	})
	if cost == 0 || cost > memory.NewBudget(64<<20).MaxRequest() {
		t.Errorf("the request needs %d MiB", cost>>20)
	}
}
