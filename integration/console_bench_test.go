//go:build integration

package integration

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
)

// BenchmarkPageOfTopics asks a node by HTTP for the 50 topics with the highest lag. Each topic has an offset of one of
// 100 groups.
func BenchmarkPageOfTopics(b *testing.B) {
	for _, count := range []int{100, 10_000} {
		b.Run(fmt.Sprint("topics=", count), func(b *testing.B) {
			url := "http://" + nodeWithTopics(b, count).HTTPAddr() + view.PathTopics + "?sort=lag"
			client := &http.Client{Transport: &http.Transport{}}
			defer client.CloseIdleConnections()
			for b.Loop() {
				answer := testbed.Try(client.Get(url)).OrFail(b)
				page := string(testbed.Try(io.ReadAll(answer.Body)).OrFail(b))
				if answer.Body.Close(); !strings.Contains(page, fmt.Sprint(`"total":`, count)) || !strings.Contains(page, `"silent":[]`) {
					b.Fatal(page)
				}
			}
		})
	}
}

func nodeWithTopics(b *testing.B, count int) *firn.Node {
	config := testbed.Try(firn.LoadConfig(firn.Sources{Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.data.dir=" + machine.DataDir, "firn.log.dirs.reserve.bytes=0",
	}})).OrFail(b)
	node := testbed.Try(firn.Start(b.Context(), config, firn.Dependencies{
		Logger: slog.New(slog.DiscardHandler), FS: vfs.NewMem(), PebbleFS: pebblevfs.NewMem(), Bucket: objectstore.NewMemory(),
	})).OrFail(b)
	b.Cleanup(func() { testbed.Must(b, node.Stop(context.Background())) })
	admin := kadm.NewClient(testbed.Try(kgo.NewClient(kgo.SeedBrokers(node.Addr()))).OrFail(b))
	defer admin.Close()
	names := make([]string, count)
	for i := range names {
		names[i] = fmt.Sprint("topic-", i)
	}
	for some := range slices.Chunk(names, count/100) {
		testbed.Must(b, testbed.Try(admin.CreateTopics(b.Context(), 1, 1, nil, some...)).OrFail(b).Error())
		var offsets kadm.Offsets
		for _, name := range some {
			offsets.AddOffset(name, 0, 0, -1)
		}
		testbed.Must(b, admin.CommitAllOffsets(b.Context(), "of-"+some[0], offsets))
	}
	return node
}
