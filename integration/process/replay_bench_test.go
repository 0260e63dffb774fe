//go:build integration && linux

package process

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	mergePartitions = flag.Int("merge-partitions", 500, "the partitions of BenchmarkOrderedReplay")
	mergeTopics     = flag.Int("merge-topics", 1, "the topics over which BenchmarkOrderedReplay spreads its partitions")
	mergeMB         = flag.Int("merge-mb", 8, "the size of each partition of BenchmarkOrderedReplay")
	mergeCompressed = flag.Bool("merge-compressed", false, "the producer of BenchmarkOrderedReplay compresses with zstd")
)

// countedResponse counts the bytes of a response.
type countedResponse struct {
	http.ResponseWriter
	bytes *atomic.Int64
}

func (c countedResponse) Write(data []byte) (int, error) {
	c.bytes.Add(int64(len(data)))
	return c.ResponseWriter.Write(data)
}

// BenchmarkOrderedReplay compares a replay with --in-order to one without, from a store that takes 30 ms a request.
func BenchmarkOrderedReplay(b *testing.B) {
	s3 := ServeS3(b, testBucket)
	proxy := ProxyS3(b, s3)
	var downloaded atomic.Int64
	distant := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		<-time.After(30 * time.Millisecond)
		proxy.ServeHTTP(countedResponse{w, &downloaded}, r)
	}))
	defer distant.Close()
	n := Serve(b, Options{Env: s3.Environment(), Set: []string{"firn.object.store=" + s3.URL(testBucket, s3Folder)}})
	arguments := []string{"replay"}
	for number := range *mergeTopics {
		arguments = append(arguments, writeColdOrders(b, n, number))
	}
	replay := func(to string, flags ...string) (seconds, bytes, memory, scratch float64) {
		downloaded.Store(0)
		command := exec.Command(Firn(b), slices.Concat(arguments, []string{
			"--to", "%t-" + to, "--create", "-c", "remote.storage.enable=false", "-b", n.Kafka,
			"--from-bucket", fmt.Sprintf("s3://%s/%s?endpoint=%s", testBucket, s3Folder, distant.URL),
		}, flags)...)
		command.Env, command.Stderr = append(os.Environ(), s3.Environment()...), os.Stderr
		began, before, ended := time.Now(), n.processorTime(), make(chan error)
		if err := command.Start(); err != nil {
			b.Fatal(err)
		}
		go func() { ended <- command.Wait() }()
		for {
			select {
			case <-time.After(100 * time.Millisecond):
				scratch = max(scratch, scratchBytesOf(command.Process.Pid))
			case err := <-ended:
				seconds = time.Since(began).Seconds()
				if err != nil {
					b.Fatal(err)
				}
				usage, _ := command.ProcessState.SysUsage().(*syscall.Rusage)
				b.Logf("%s: %.1f s, %d MB downloaded, %d MiB of memory, CPU time %v and %v in the broker", to, seconds,
					downloaded.Load()/1e6, usage.Maxrss>>10, command.ProcessState.UserTime()+command.ProcessState.SystemTime(),
					n.processorTime()-before)
				return seconds, float64(downloaded.Load()), float64(usage.Maxrss << 10), scratch
			}
		}
	}
	for i := 0; b.Loop(); i++ {
		plainSeconds, plainBytes, _, _ := replay(fmt.Sprint("unordered", i))
		seconds, bytes, memory, scratch := replay(fmt.Sprint("ordered", i), "--in-order")
		b.ReportMetric(seconds/plainSeconds, "time-ratio")
		b.ReportMetric(bytes/plainBytes, "download-ratio")
		b.ReportMetric(memory/(1<<20), "memory-MiB")
		b.ReportMetric(scratch/(1<<20), "scratch-MiB")
	}
}

// scratchBytesOf returns the size of the scratch files that a process has open.
func scratchBytesOf(pid int) (bytes float64) {
	dir := fmt.Sprintf("/proc/%d/fd/", pid)
	open, _ := os.ReadDir(dir) // the process may have ended
	for _, file := range open {
		name, _ := os.Readlink(dir + file.Name())
		if info, err := os.Stat(dir + file.Name()); err == nil && strings.Contains(name, ".firn-export-") {
			bytes += float64(info.Size())
		}
	}
	return bytes
}

// writeColdOrders fills one of the topics with JSON in the order of time, and waits until all of it is uploaded.
func writeColdOrders(b *testing.B, n *Node, number int) (topic string) {
	const recordBytes = 500
	topic = fmt.Sprint("orders", number)
	partitions, each := *mergePartitions / *mergeTopics, *mergeMB*1e6/recordBytes
	n.CreateTopic(topic, int32(partitions), "retention.ms=-1", "remote.storage.enable=true")
	codec := kgo.NoCompression()
	if *mergeCompressed {
		codec = kgo.ZstdCompression()
	}
	client := n.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codec),
		kgo.ProducerBatchMaxBytes(64<<10))
	random := rand.New(rand.NewPCG(1, 2))
	for partition := range partitions {
		batch := make([]*kgo.Record, each)
		for i := range batch {
			ms := 1_700_000_000_000 + int64(i**mergePartitions+partition**mergeTopics+number)*10
			value := fmt.Appendf(make([]byte, 0, recordBytes+80), `{"order":"%016x","time":%d,"customer":%d,"status":"paid","items":[`,
				random.Uint64(), ms, random.IntN(1e6))
			for len(value) < recordBytes-50 {
				value = fmt.Appendf(value, `{"product":"article-%d","quantity":%d,"price":%d.99,"currency":"EUR"},`,
					random.IntN(2000), 1+random.IntN(3), random.IntN(100))
			}
			batch[i] = &kgo.Record{
				Topic: topic, Partition: int32(partition), Timestamp: time.UnixMilli(ms), Value: append(value, "{}]}"...),
			}
		}
		if err := client.ProduceSync(b.Context(), batch...).FirstErr(); err != nil {
			b.Fatal(err)
		}
	}
	n.CLI("topic", "alter", topic, "-c", "firn.remote.roll.ms=1000").Output(b)
	ctx, cancel := context.WithTimeout(b.Context(), 15*time.Minute)
	defer cancel()
	for uploaded := 0; uploaded < partitions; <-time.After(time.Second) {
		listed, err := kadm.NewClient(client).ListLatestRemoteOffsets(ctx, topic)
		if ctx.Err() != nil {
			b.Fatalf("only %d partitions are uploaded: %v", uploaded, err)
		}
		uploaded = 0
		listed.Each(func(o kadm.ListedOffset) {
			if o.Offset == int64(each)-1 {
				uploaded++
			}
		})
	}
	return topic
}
