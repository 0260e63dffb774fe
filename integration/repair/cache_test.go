//go:build integration

package repair

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// corruptCache changes a byte of the first record in each file of node 4's disk cache, and returns their number.
func (c objectCluster) corruptCache() (changed int) {
	files, dir := c.Member(4).Disks.Files, machine.DataDir+"/cache"
	for _, name := range testbed.Try(files.List(dir)).OrFail(c.T) {
		if strings.HasSuffix(name, ".chunk") {
			file, data := testbed.Try(files.OpenReadWrite(dir+"/"+name)).OrFail(c.T), make([]byte, 1)
			testbed.Try(file.ReadAt(data, 200)).OrFail(c.T)
			testbed.Try(file.WriteAt([]byte{data[0] ^ 1}, 200)).OrFail(c.T)
			c.Must(file.Close())
			changed++
		}
	}
	return changed
}

func TestCacheFileThatHasRestedIsCheckedBeforeItIsServed(t *testing.T) {
	settings := []string{
		"firn.tier.cache.bytes=104857600", "firn.tier.fetch.memory.bytes=8388608", "firn.tier.read.ahead.bytes=0",
		"firn.tier.roll.ms=1000", "firn.tier.merge.bytes=0",
	}
	testbed.InCluster(t, 1, 0, settings, func(cluster *testbed.Cluster) {
		c := objectCluster{cluster}
		c.Voters, c.Brokers = []int{4}, []string{testbed.Address(4)}
		c.Begin(4)
		c.CreateOn([]int{4}, "t", map[string]string{"remote.storage.enable": "true", "retention.ms": "-1"})
		c.Produce(c.Client(), testbed.Numbered("t", 0, 0, 400, 50_000)...)
		c.AwaitUploadOfT()
		c.evict()
		for range 3 { // the cache keeps what is downloaded again
			c.ReadTo("t", 0, 0, 400)
			c.Sleep(5 * time.Second)
		}
		if c.corruptCache() == 0 {
			c.Fatal("the cache is empty")
		}
		c.Sleep(11 * time.Minute)
		for offset := int64(0); offset < 400; {
			response := c.FetchAt(4, "", offset)
			c.Must(kerr.ErrorForCode(response.ErrorCode))
			for rest := response.RecordBatches; len(rest) > 0; {
				batch, next, err := record.Next(rest)
				c.Must(err)
				if err := batch.VerifyCRC(); err != nil {
					c.Fatalf("offset %d is served altered although its object is intact: %v", offset, err)
				}
				offset, rest = batch.NextOffset(), next
			}
		}
	})
}
