package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firnlog/firn/cmd/firn/cli"
)

func writeSeed(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSeedCompletesFailedTopicsAndKeepsOthers(t *testing.T) {
	t.Setenv("KAFKA_NUM_PARTITIONS", "9")
	dir := t.TempDir()
	writeSeed(t, dir, "done.jsonl", "{\"n\":1}\n")
	writeSeed(t, dir, "empty.flags", "--partitions 3\n")
	writeSeed(t, dir, "failed.csv", "id,at\n7,2020-01-01\n")
	writeSeed(t, dir, "failed.flags", "--time at\n-c retention.ms=1d\n") // fails after the topic is created
	args := []string{"--brokers", "1", "--data-dir", t.TempDir(), "--port", fmt.Sprint(freeRange(t, 1)),
		"--http-port", fmt.Sprint(freeRange(t, 1)), "--registry-port", "0", "--seed", dir,
		"--set", "offsets.topic.num.partitions=1", "--set", "transaction.state.log.num.partitions=1"}
	got := firn(t, "", append([]string{"dev"}, args...)...)
	if got.status != cli.ExitFailed || !strings.Contains(got.err, "seed topic failed:") || !strings.Contains(got.err, "KAFKA_NUM_PARTITIONS") {
		t.Fatalf("%+v", got)
	}
	writeSeed(t, dir, "done.jsonl", "{\"n\":2}\n")
	writeSeed(t, dir, "failed.flags", "--key id\n")
	dev := startDev(t, args...)
	defer dev.end(t)
	s := shell{broker: dev.Brokers[0].Kafka}
	if got := s.ok(t, "", "consume done") + s.ok(t, "", "consume failed -f %k"); got != "{\"n\":1}\n7" {
		t.Errorf("records %q", got)
	}
	s.expectWords(t, "topic describe empty", 0, "3 partitions")
	s.expectWords(t, "broker log-level 1", 0, "ERROR")
}

func TestSeedFailureLeavesANodeRunning(t *testing.T) {
	t.Parallel()
	dir, s := t.TempDir(), shell{broker: fmt.Sprint("127.0.0.1:", freeRange(t, 1))}
	writeSeed(t, dir, "bad.flags", "--nonsense")
	writeSeed(t, dir, "good.flags", "")
	file := writeSeed(t, t.TempDir(), "server.properties", "firn.http.listener=127.0.0.1:0\nlisteners=PLAINTEXT://"+s.broker)
	ctx, stop := context.WithCancel(t.Context())
	out, in := io.Pipe()
	args, ended := []string{"serve", file, "--data-dir", t.TempDir(), "--seed", dir}, make(chan struct{})
	go func() {
		run(ctx, args, streams{out: in, err: in})
		in.Close()
		close(ended)
	}()
	defer func() { stop(); <-ended }()
	log := ""
	for lines := bufio.NewScanner(out); !strings.Contains(log, "failed to seed") && lines.Scan(); {
		log += lines.Text()
	}
	out.Close()
	if !strings.Contains(log, "store=file://") || !strings.Contains(log, "own disk") {
		t.Errorf("the log does not describe the store: %s", log)
	}
	s.expectWords(t, "topic list", 0, "good")
	s.expectWords(t, "broker log-level 1 loud", cli.ExitFailed, "invalid log level")
	s.ok(t, "", "broker log-level 1 warn")
	s.expectWords(t, "broker log-level 1", 0, "WARN")
}

func TestSeedEncodesRowsWithTheSchemasBesideThem(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "shop"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"orders.csv":      "id,zip,size\n7,10115,S\n",
		"orders-key.avsc": `{"type":"record","name":"Key","fields":[{"name":"id","type":"long"}]}`,
		"orders-value.avsc": `{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"zip","type":"string"},` +
			`{"name":"size","type":["null","Size"]}]}`,
		"size.avsc":               `{"type":"enum","name":"shop.Size","symbols":["S"]}`,
		"paid.jsonl":              `{"sum":{"cents":5}}`,
		"paid-value.proto":        "syntax = \"proto3\";\nimport \"shop/money.proto\";\nmessage Paid { Money sum = 1; }",
		"shop/money.proto":        `syntax = "proto3"; message Money { int32 cents = 1; }`,
		"later-value.schema.json": `{"properties":{"a":{"$ref":"text.schema.json"}}}`,
		"text.schema.json":        `{"type":"string"}`,
	} {
		writeSeed(t, dir, name, text)
	}
	dev := startDev(t, "--brokers", "1", "--data-dir", t.TempDir(), "--port", fmt.Sprint(freeRange(t, 1)),
		"--http-port", fmt.Sprint(freeRange(t, 1)), "--registry-port", "0", "--seed", dir,
		"--set", "offsets.topic.num.partitions=1", "--set", "transaction.state.log.num.partitions=1")
	defer dev.end(t)
	s := shell{broker: dev.Brokers[0].Kafka}
	got := s.ok(t, "", "consume orders --decode -f %k%v") + s.ok(t, "", "consume paid --decode -f %v")
	if want := `{"id":7}{"zip":"10115","size":"S"}{"sum":{"cents":5}}`; got != want {
		t.Errorf("records %s, want %s", got, want)
	}
	s.expectWords(t, "schema list", 0, "later-value", "paid-value", "shop/money.proto", "shop.Size", "text.schema.json")
	s.ok(t, "", "topic describe later")
	s.expectWords(t, "topic describe shop", cli.ExitFailed)
}
