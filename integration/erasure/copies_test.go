//go:build integration

package erasure

import (
	"encoding/json"
	"fmt"
	"path"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/erase"
)

// Erasure and reassignment, disk cache, packing, power loss: no copy is left or reappears.
func TestErasureLeavesNoCopyAndKeepsAllOtherRecords(t *testing.T) {
	whileErasing(t, map[string]string{"local.retention.ms": "1"}, func(e *erasing) {
		for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
			e.write(40, kgo.ProducerBatchCompression(codec))
		}
		files, stray := e.Members[2].Disks.Files, testbed.FirstDirectory+"/t-0.0123-stray"
		testbed.Must(t, vfs.MkdirAllDurable(files, stray))
		testbed.Must(t, vfs.WriteFileAtomic(files, path.Join(stray, "00000000000000000000.log"), e.LogOf(2, "t", 0)))
		e.Configure(4, "t", "file.delete.delay.ms=3600000")
		e.MoveReplicas("t", 0, 1, 2, 4)
		first := e.segmentKeys()[0]
		intact := e.object(first)
		for _, data := range [][]byte{append([]byte("damage"), intact[6:]...), intact} { // the second download is cached
			e.PutObject(first, data)
			e.FetchAt(1, "", 0)
			e.Sleep(5 * time.Second)
		}
		e.ReadAll("t", 0)
		for _, kind := range []string{".seg", "-stray/", "-delete/", ".chunk"} {
			if found := fmt.Sprint(e.copies()); !strings.Contains(found, kind) {
				t.Errorf("the search finds no %s before the erasure: %s", kind, found)
			}
		}
		e.order()
		receipt, stored := e.expectErased(), &erase.Receipt{}
		e.expectKept("t")
		testbed.Must(t, json.Unmarshal(e.object(erase.ReceiptKey(e.progress().Erasure)), stored))
		if !reflect.DeepEqual(receipt, stored) || receipt.Records != 14 || len(receipt.Brokers) != 4 || receipt.EndOffsets[0] != 560 {
			t.Errorf("the receipt is %+v, and %+v in the bucket", receipt, stored)
		}
		e.Restart(4)
		if again := e.progress().Receipt; !reflect.DeepEqual(receipt, again) {
			t.Errorf("after a restart, the receipt is %+v", again)
		}
	}, "firn.tier.cache.bytes=104857600")
}
