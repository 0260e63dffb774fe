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
				answer := try(client.Get(url)).orFail(b)
				page := string(try(io.ReadAll(answer.Body)).orFail(b))
				if answer.Body.Close(); !strings.Contains(page, fmt.Sprint(`"total":`, count)) || !strings.Contains(page, `"silent":[]`) {
					b.Fatal(page)
				}
			}
		})
	}
}

func nodeWithTopics(b *testing.B, count int) *firn.Node {
	config := try(firn.LoadConfig(firn.Sources{Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.data.dir=" + dataDir, "firn.log.dirs.reserve.bytes=0",
	}})).orFail(b)
	node := try(firn.Start(b.Context(), config, firn.Dependencies{
		Logger: slog.New(slog.DiscardHandler), FS: vfs.NewMem(), PebbleFS: pebblevfs.NewMem(), Bucket: objectstore.NewMemory(),
	})).orFail(b)
	b.Cleanup(func() { must(b, node.Stop(context.Background())) })
	admin := kadm.NewClient(try(kgo.NewClient(kgo.SeedBrokers(node.Addr()))).orFail(b))
	defer admin.Close()
	names := make([]string, count)
	for i := range names {
		names[i] = fmt.Sprint("topic-", i)
	}
	for some := range slices.Chunk(names, count/100) {
		must(b, try(admin.CreateTopics(b.Context(), 1, 1, nil, some...)).orFail(b).Error())
		var offsets kadm.Offsets
		for _, name := range some {
			offsets.AddOffset(name, 0, 0, -1)
		}
		must(b, admin.CommitAllOffsets(b.Context(), "of-"+some[0], offsets))
	}
	return node
}
