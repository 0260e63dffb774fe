//go:build integration

package tiered

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

func TestTablesLeaveOutExcludedFields(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		const hidden, shown = "S3CR3T", "V1S1BL"
		logs := c.KeepLogs()
		c.Begin(1)
		c.CreateTopic("t", 1, map[string]string{"firn.export.interval.ms": "1000"})
		rejects := func(words string) {
			change := []kadm.AlterConfig{{Name: "firn.export.exclude", Value: new("email")}}
			got := testbed.Try(c.Admin().AlterTopicConfigs(c.Ctx(), change, "t")).OrFail(t)[0]
			if got.Err == nil || !strings.Contains(got.ErrMessage, words) {
				t.Errorf("got %+v, want %q", got, words)
			}
		}
		produce := func(value string) {
			testbed.Must(t, c.Client().ProduceSync(c.Ctx(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
		}
		c.Configure(1, "t", "firn.export.table=web.raw")
		rejects("requires firn.export.schema=infer")

		c.Configure(1, "t", "firn.export.table=web.t", "firn.export.schema=infer", "firn.export.compression=none",
			"firn.export.exclude=emial")
		c.Sleep(15 * time.Second)
		produce(`{"note":"` + shown + `","email":"` + hidden + `"}`)
		c.AwaitTable(1, "t", "failing", "firn.export.exclude: no sampled record has the field emial")
		c.Configure(1, "t", "firn.export.exclude=email")
		c.AwaitRows("web.t", 1)
		c.Configure(1, "t", "firn.export.exclude=note")
		c.AwaitTable(1, "t", "failing", "created with firn.export.exclude=email")
		c.Configure(1, "t", "firn.export.exclude=")
		produce(`{"email":"` + hidden + `"x}`)
		produce(`{"email":"` + hidden + `"}`)
		c.AwaitRows("web.t", 2)

		var stored []byte
		for key, data := range c.Bucket.AllVersions() {
			if strings.Contains(key, "lake/web/t/") {
				stored = append(stored, data...)
			}
		}
		lines, _ := logs.Take()
		if bytes.Contains(stored, []byte(hidden)) || strings.Contains(strings.Join(lines, ""), hidden) {
			t.Error("the table or the log has the excluded value")
		}
		if !bytes.Contains(stored, []byte(shown)) || !bytes.Contains(stored, []byte(`"omitted"`)) {
			t.Error("the table lacks the other field or the dead letter")
		}
	})
}
