//go:build integration

package integration

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

func TestErasureDeletesALocalSegmentThatTheLogStartIsIn(t *testing.T) {
	whileErasing(t, map[string]string{"firn.undo.ms": "0", "internal.segment.bytes": "1000000"}, func(e *erasing) {
		uploading := e.holdUp(1, segmentPuts(), 5*time.Second)
		e.order()
		uploading()
		e.kept = e.batches("t", 0, 400, 20)[10:] // into the followers' active segments
		must(t, e.deleteBelow(410))
		e.expectErased()
		e.expectKept("t")
	})
}

func TestErasureKeepsStrayLogsWithoutAMatch(t *testing.T) {
	batch := func(key string) []byte {
		b := record.NewBuilder(record.PlainProducer())
		b.Append(0, []byte(key), nil)
		return b.Build()
	}
	whileErasing(t, nil, func(e *erasing) {
		files, own, earlier := e.members[2].disks.Files, e.topicT().ID, kafka.TopicID{9}
		corrupt := batch("other")
		corrupt[len(corrupt)-3]++
		strays := map[string]struct {
			id   kafka.TopicID
			log  []byte
			kept bool
		}{
			"t-0.01-stray": {own, batch("other"), true},
			"t-0.02-stray": {earlier, batch("other"), true},
			"u-0.03-stray": {earlier, corrupt, true},
			"t-0.04-stray": {own, append(batch("other"), batch(erasedKey)...), false},
			"t-7.05-stray": {earlier, batch(erasedKey), false},
			"t-0.06-stray": {own, corrupt, false},
		}
		for name, stray := range strays {
			dir := firstDirectory + "/" + name
			must(t, vfs.MkdirAllDurable(files, dir))
			must(t, vfs.WriteFileAtomic(files, dir+"/partition.metadata", fmt.Append(nil, "version: 0\ntopic_id: ", stray.id)))
			must(t, vfs.WriteFileAtomic(files, dir+"/00000000000000000000.log", stray.log))
		}
		e.order()
		e.expectErased()
		e.restart(2)
		e.sleep(5 * time.Second)
		for name, stray := range strays {
			if _, err := e.members[2].disks.Files.Stat(firstDirectory + "/" + name); (err == nil) != stray.kept {
				t.Errorf("%s is kept: %t", name, err == nil)
			}
		}
	})
}

// Broker 1 alone has the last records when broker 2 is elected without them.
func TestErasureCoversTheRecordsThatAFollowerKeeps(t *testing.T) {
	for name, returnsFirst := range map[string]bool{"kept before the order": true, "truncated after it": false} {
		t.Run(name, func(t *testing.T) {
			whileErasing(t, map[string]string{"min.insync.replicas": "1"}, func(e *erasing) {
				e.stop(2, 3)
				lost := &kgo.Record{Topic: "t", Key: []byte(erasedKey)}
				must(t, e.client().ProduceSync(e.context(), lost).FirstErr())
				e.stop(1)
				e.begin(2, 3)
				must(t, e.elect(kadm.ElectLiveReplica, "t"))
				if !returnsFirst {
					e.order()
				}
				e.begin(1)
				e.inSync("t")
				if kept := e.lostFolders(1); (len(kept) == 1) != returnsFirst {
					t.Fatalf("the broker keeps %v", kept)
				}
				if returnsFirst {
					e.order()
				}
				e.expectErased()
			})
		})
	}
}
