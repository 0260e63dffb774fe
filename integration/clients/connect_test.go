//go:build integration

package clients

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/process"
)

// TestKafkaConnectOutlivesTheBroker has a distributed worker of Kafka Connect copy lines from a file to a topic and from
// there to another file, while the broker and then the worker are killed. The worker keeps what it knows in compacted
// topics, which go into the bucket like all others: connectors come back by themselves, and no line is missing.
//
//suite:release
func TestKafkaConnectOutlivesTheBroker(t *testing.T) {
	t.Parallel()
	store := process.ServeS3(t, "history")
	options := process.Options{
		Env: store.Environment(),
		Set: append(groupSettings(), "firn.object.store="+store.URL("history", "firn"), "log.cleaner.backoff.ms=100"),
	}
	node := process.Serve(t, options)
	c := connect{t: t, dir: t.TempDir(), rest: "http://" + process.FreeAddress(t)}
	worker := c.start(node.Kafka)
	c.create("from-file", map[string]string{
		"connector.class": "FileStreamSource", "file": c.file("in"), "topic": "lines",
	})
	c.create("to-file", map[string]string{
		"connector.class": "FileStreamSink", "file": c.file("out"), "topics": "lines",
	})
	c.write("before")
	c.expect("before")

	node.Kill()
	c.write("without a broker")
	options.Dir, options.Set = node.Dir, append(options.Set, "listeners=PLAINTEXT://"+node.Kafka)
	node = process.Serve(t, options)
	c.expect("without a broker")

	worker.Kill()
	c.write("without a worker")
	c.start(node.Kafka)
	c.expect("without a worker")
}

// connect is a worker of Kafka Connect, with the files that its connectors read and write.
type connect struct {
	t         *testing.T
	dir, rest string
	lines     []string // that were written to the source's file
}

func (c *connect) file(name string) string { return filepath.Join(c.dir, name) }

// start starts a worker, which finds what the one before has stored in its topics, and waits until it serves.
func (c *connect) start(broker string) *process.Session {
	c.t.Helper()
	properties := c.file("worker.properties")
	if err := os.WriteFile(properties, fmt.Appendf(nil, `bootstrap.servers=%s
listeners=%s
group.id=connect
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
config.storage.topic=connect-configs
config.storage.replication.factor=1
offset.storage.topic=connect-offsets
offset.storage.replication.factor=1
offset.storage.partitions=2
offset.flush.interval.ms=200
status.storage.topic=connect-status
status.storage.replication.factor=1
status.storage.partitions=2
session.timeout.ms=6000
heartbeat.interval.ms=500
scheduled.rebalance.max.delay.ms=0
plugin.discovery=only_scan
`, broker, c.rest), 0o600); err != nil {
		c.t.Fatal(err)
	}
	command := java(c.t, "512m", "org.apache.kafka.connect.cli.ConnectDistributed", properties)
	worker := command.Start(c.t, func(context.Context, []byte) {})
	process.Eventually(c.t, "the worker serves", func(ctx context.Context) bool {
		status, _ := c.ask(ctx, http.MethodGet, "/connectors", nil)
		return status == http.StatusOK
	})
	return worker
}

// ask sends a request to the worker; without an answer the status is 0.
func (c *connect) ask(ctx context.Context, method, path string, document any) (status int, body string) {
	c.t.Helper()
	text, err := json.Marshal(document)
	if err != nil {
		c.t.Fatal(err)
	}
	request, err := http.NewRequestWithContext(ctx, method, c.rest+path, bytes.NewReader(text))
	if err != nil {
		c.t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(answer)
}

// create makes a connector; a worker that still joins its group is asked again.
func (c *connect) create(name string, settings map[string]string) {
	c.t.Helper()
	settings["tasks.max"] = "1"
	process.Eventually(c.t, name+" is created", func(ctx context.Context) bool {
		status, body := c.ask(ctx, http.MethodPut, "/connectors/"+name+"/config", settings)
		if status != 0 && status != http.StatusCreated && status != http.StatusOK && status < http.StatusInternalServerError &&
			status != http.StatusConflict {
			c.t.Fatalf("%s is refused with %d: %s", name, status, body)
		}
		return status == http.StatusCreated || status == http.StatusOK
	})
}

// write appends lines to the file that the source follows.
func (c *connect) write(when string) {
	c.t.Helper()
	const lines = 200
	file, err := os.OpenFile(c.file("in"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	defer file.Close()
	for i := range lines {
		line := fmt.Sprintf("%s %d", when, i)
		c.lines = append(c.lines, line)
		if _, err := fmt.Fprintln(file, line); err != nil {
			c.t.Fatal(err)
		}
	}
}

// expect waits until all lines have come out, in their order. Both connectors promise at least once: what a kill has cut
// off may come again.
func (c *connect) expect(when string) {
	c.t.Helper()
	process.Eventually(c.t, "the lines written "+when+" have come out", func(context.Context) bool {
		text, err := os.ReadFile(c.file("out"))
		if err != nil {
			return false
		}
		seen := map[string]bool{}
		var first []string
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSuffix(line, "\n"); !seen[line] {
				seen[line] = true
				first = append(first, line)
			}
		}
		return slices.Equal(first, c.lines)
	})
}
