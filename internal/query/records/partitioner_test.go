package records

import (
	"bufio"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// idlePartitions tells a partitioner that nothing waits for any partition.
type idlePartitions struct{ left int }

func (i *idlePartitions) Next() (partition int, records int64) {
	i.left--
	return i.left, 0
}

func (i *idlePartitions) Rem() int { return i.left }

// placer returns how a partitioner places records in a topic.
func placer(t *testing.T, name string, stickiness int) func(record *kgo.Record, partitions int) int {
	t.Helper()
	partitioner, known := NewPartitioner(name, stickiness)
	if !known {
		t.Fatalf("%s is unknown", name)
	}
	topic := partitioner.ForTopic("t").(kgo.TopicBackupPartitioner)
	return func(record *kgo.Record, partitions int) int {
		return topic.PartitionByBackup(record, partitions, &idlePartitions{partitions})
	}
}

// TestPlacementByKeyIsThatOfJavasProducer: the golden file says where that puts keys, the empty one and bytes above
// 0x7f among them.
func TestPlacementByKeyIsThatOfJavasProducer(t *testing.T) {
	file, err := os.Open(filepath.Join("testdata", "murmur2.golden"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	place := placer(t, Murmur2, DefaultStickiness)
	keys := 0
	for lines := bufio.NewScanner(file); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "#") {
			continue
		}
		keys++
		fields := strings.Fields(lines.Text())
		key, err := hex.DecodeString(strings.TrimPrefix(fields[0], "-"))
		if err != nil {
			t.Fatal(err)
		}
		for i, partitions := range []int{1, 2, 3, 10, 12, 50, 1000} {
			record := &kgo.Record{Key: append([]byte{}, key...), Partition: AnyPartition}
			if got := place(record, partitions); strconv.Itoa(got) != fields[2+i] {
				t.Errorf("key %s of %d partitions: %d, want %s", fields[0], partitions, got, fields[2+i])
			}
		}
	}
	if keys < 80 {
		t.Errorf("only %d keys were compared", keys)
	}
}

func TestRecordsWithoutAKeyStayTogetherForABatchsWorth(t *testing.T) {
	const partitions, stickiness, size = 10, 1000, 90
	for name, key := range map[string][]byte{Murmur2: nil, Sticky: []byte("k")} {
		place := placer(t, name, stickiness)
		var runs []int // lengths of the runs in one partition
		last, used := -1, make(map[int]bool)
		for range 2000 {
			at := place(&kgo.Record{Key: key, Value: make([]byte, size), Partition: AnyPartition}, partitions)
			if at != last {
				runs = append(runs, 0)
			}
			runs[len(runs)-1]++
			last, used[at] = at, true
		}
		// The last run may be cut off; two runs in the same partition by chance look like one.
		if shortest := slices.Min(runs[:len(runs)-1]); shortest < 9 || len(runs) < 100 || len(used) != partitions {
			t.Errorf("%s: %d runs, the shortest of %d, in %d partitions", name, len(runs), shortest, len(used))
		}
	}
}

func TestPartitionersThatDoNotLookAtKeys(t *testing.T) {
	keyed := func() *kgo.Record { return &kgo.Record{Key: []byte("k"), Partition: AnyPartition} }
	turns := placer(t, RoundRobin, 0)
	for i := range 7 {
		if got := turns(keyed(), 3); got != i%3 {
			t.Errorf("round-robin: record %d goes to %d", i, got)
		}
	}
	die := placer(t, Random, 0)
	counts := make([]int, 4)
	for range 4000 {
		counts[die(keyed(), 4)]++
	}
	if slices.Min(counts) < 800 || slices.Max(counts) > 1200 {
		t.Errorf("random: %v of 4000 records", counts)
	}
	for _, name := range Partitioners() {
		if got := placer(t, name, 1000)(&kgo.Record{Key: []byte("k"), Partition: 2}, 3); got != 2 {
			t.Errorf("%s: a record that names partition 2 goes to %d", name, got)
		}
	}
}
