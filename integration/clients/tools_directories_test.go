//go:build integration

package clients

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/process"
)

// TestKafkasToolsMoveALogToAnotherDirectory begins a move that its throttle would keep going for days, cancels it, and
// begins it again without one.
func TestKafkasToolsMoveALogToAnotherDirectory(t *testing.T) {
	t.Parallel()
	const reassign, planned = "kafka-reassign-partitions", "--reassignment-json-file PLAN"
	first, second, plan := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "plan.json")
	node := process.Serve(t, process.Options{Set: []string{"log.dirs=" + first + "," + second}})
	run := func(commands ...toolCommand) {
		expectTools(t, strings.NewReplacer("BROKERS", node.Kafka, "PLAN", plan), commands)
	}
	text := fmt.Sprintf(`{"version":1,"partitions":[{"topic":"flights","partition":0,"replicas":[1],"log_dirs":[%q]}]}`, second)
	if err := os.WriteFile(plan, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := node.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(ctx, 1, 1, nil, "flights"); err != nil {
		t.Fatal(err)
	}
	for range 8 {
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: "flights", Value: make([]byte, 100_000)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}

	const started = `Successfully started moving log directory to .* for replica flights-0 with broker 1`
	run(
		toolCommand{tool: reassign, command: "--execute --replica-alter-log-dirs-throttle 1", more: planned, wants: started},
		toolCommand{tool: "kafka-log-dirs", command: "--describe --topic-list flights",
			wants: `"partition":"flights-0","size":\d+,"offsetLag":[1-8],"isFuture":true`},
		toolCommand{tool: reassign, command: "--verify", more: planned, wants: `flights-0-1 is still in progress\.\n`},
		toolCommand{tool: reassign, command: "--cancel", more: planned, wants: `Clearing broker-level throttles`},
		toolCommand{tool: reassign, command: "--verify", more: planned, wants: `is not being moved from log dir`},
		toolCommand{tool: reassign, command: "--execute", more: planned, wants: started},
	)
	process.Eventually(t, "the log has moved", func(ctx context.Context) bool {
		dirs, _ := admin.DescribeBrokerLogDirs(ctx, 1, nil)
		p, found := dirs.Lookup(second, "flights", 0)
		return found && !p.IsFuture
	})
	run(
		toolCommand{tool: reassign, command: "--verify", more: planned, wants: `replica flights-0-1 completed successfully\.\n`},
		toolCommand{tool: "kafka-get-offsets", command: "--topic flights", wants: `^flights:0:8\n$`},
	)
}
