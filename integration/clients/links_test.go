//go:build integration

package clients

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/launch"
)

func TestLinkCopiesApacheKafka(t *testing.T) {
	t.Parallel()
	m := startMigration(t, launch.Member{})
	m.serveTarget()
	m.source.CreateTopic("ids", 1)
	m.source.CreateTopic("compacted", 1, "cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0")
	m.source.CreateTopic("codecs", 1, "message.timestamp.type=LogAppendTime")
	m.source.CreateTopic("transactions", 1)
	for range 4 {
		m.source.write("ids", "a b c")
	}
	for _, words := range []string{"gone gone", "a gone", "a", "last"} {
		m.source.write("compacted", words)
	}
	m.source.write("codecs", "deleted")
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		m.source.write("codecs", strings.Repeat("x", 500), kgo.ProducerBatchCompression(codec))
	}
	deleted, err := m.source.admin.DeleteRecords(t.Context(), kadm.Offsets{"codecs": {0: {At: 1}}})
	m.must(err, deleted.Error())
	m.source.begin("transactions", "committed")(kgo.TryCommit)
	m.source.begin("transactions", "aborted")(kgo.TryAbort)
	end := m.source.begin("transactions", "open")
	m.source.commit("readers", "ids", 5, 0)
	m.await("Kafka has compacted", func() error { return differs(m.source.read("compacted"), "[[gone a last]]") })

	report, findings := m.check("--from", m.source.Kafka)
	m.must(differs(findings, "map[info open-transactions:transactions-0 info topics:codecs compacted ids transactions]"),
		differs(report.Version, "4.4"), differs(report.Groups, 1), differs(report.Bytes > 0, true))
	m.link("create", "--from", m.source.Kafka).Output(t)
	m.awaitCopies("ids", "compacted", "codecs", "transactions")
	if result := m.link("promote", "--timeout", "1s").Run(t); result.Status == 0 || !strings.Contains(result.Stderr, "transactions-0") {
		t.Fatalf("promotion with an open transaction: %+v", result)
	}
	end(kgo.TryCommit)
	m.source.commit("readers", "ids", 7, 0)
	m.link("promote").Output(t)
	m.must(differs(m.target.read("transactions"), "[[committed open]]"), differs(m.target.committed("readers"), "[7]"))

	// Kafka's first producers had the ids 0 to 3. With the same ids, these batches would be dropped as their retries.
	for range 4 {
		m.target.write("ids", "x y z")
	}
	m.must(differs(m.target.read("ids")[0], strings.Fields(strings.Repeat("a b c ", 4)+strings.Repeat("x y z ", 4))))
	m.awaitLogs(bytes.HasPrefix, "ids", "transactions")

	m.source.write("codecs", "forgotten producer")
	m.awaitStatus("writes at the source are reported", func(status view.Link) bool {
		return len(status.Topics) > 0 && status.Topics[0].WrittenAtSource == 2
	})
}
