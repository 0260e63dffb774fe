package firntest_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/firntest"
)

// A test's broker starts beside the records of an earlier test, where a node with default settings refuses.
func TestBrokersOfTestsShareAStore(t *testing.T) {
	store := "firn.object.store=file://" + filepath.ToSlash(t.TempDir())
	first := firntest.Start(t, store, "firn.backup.interval.ms=1000")
	client, err := kgo.NewClient(kgo.SeedBrokers(first.Addr()), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "events"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := first.Stop(t.Context()); err != nil { // it completes a restore point
		t.Fatal(err)
	}

	cfg, err := firn.LoadConfig(firn.Sources{DataDir: t.TempDir(), Set: []string{
		store, "listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0",
	}})
	if err != nil {
		t.Fatal(err)
	}
	if empty, err := firn.Start(t.Context(), cfg, firn.Dependencies{}); err == nil {
		t.Errorf("a node with default settings has started, and stopped with %v", empty.Stop(t.Context()))
	} else if !strings.Contains(err.Error(), "firn restore") {
		t.Error(err)
	}
	firntest.Start(t, store)
}
