//go:build integration

package export

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/internal/query/records"
)

// warnsOfCompaction runs `firn export` or `firn consume`, and reports whether it printed the warning.
func (c *cluster) warnsOfCompaction(line string) bool {
	c.t.Helper()
	root, notes := &cobra.Command{Use: "firn"}, &strings.Builder{}
	root.AddCommand(Command(), consume.Command())
	root.SetOut(io.Discard)
	root.SetErr(notes)
	root.SetArgs(strings.Fields(line))
	if err := root.ExecuteContext(c.t.Context()); err != nil || strings.Count(notes.String(), "compacted") > 1 {
		c.t.Fatalf("%s: %v, %s", line, err, notes)
	}
	return strings.Contains(notes.String(), "topic t is compacted: keys that changed")
}

func TestCompactedTopicWarnsIfTheReadEndsInThePast(t *testing.T) {
	c := start(t)
	for _, age := range []time.Duration{old, 0} {
		record := &kgo.Record{Key: []byte(age.String()), Value: []byte("v"), Timestamp: time.Now().Add(-age)}
		must(t, c.client.ProduceSync(t.Context(), record).FirstErr())
	}
	c.awaitUpload(0)
	bucket, alone := "--from-bucket --http "+c.node.HTTPAddr(), "--no-broker --from-bucket file://"+c.store
	for _, line := range []string{
		"consume t --until -1h", "consume t --until -1h " + bucket, "export t --to remembers --until -1h",
	} {
		if c.warnsOfCompaction(line) {
			t.Errorf("%s warns although the topic is not compacted", line)
		}
	}
	altered, err := c.admin.AlterTopicConfigs(t.Context(),
		[]kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, "t")
	must(t, err)
	must(t, altered[0].Err)

	n := 0
	for flags, want := range map[string]bool{
		"": false, "--since -1h": false, "--until 2999-01-01": false, "-o 1": false, "-o 0:end": false,
		"-o @-1h:2999-01-01": false, "--until -1h": true, "--since -31d --until 2d": true, "-o @:-1h": true,
		"-o :1": true, "-o :-1": true, "-o 0:+1": true,
	} {
		n++
		for _, command := range []string{"consume t ", fmt.Sprintf("export t --to out%d ", n)} {
			if got := c.warnsOfCompaction(command + flags); got != want {
				t.Errorf("%s%s: warns %t, want %t", command, flags, got, want)
			}
		}
	}
	for _, line := range []string{
		"export t --to remembers", "export plan t --to steps --until -1h", "export t --to steps",
		"consume t -o :1 " + bucket,
	} {
		if !c.warnsOfCompaction(line) {
			t.Errorf("%s does not warn", line)
		}
	}
	if c.warnsOfCompaction("consume t " + bucket) {
		t.Error("consume --from-bucket warns although it reads to the end")
	}
	if r, _ := c.source("-o :1"); r.CompactionWarning(records.Window{}) == "" {
		t.Error("a Source does not warn")
	}
	// The bucket has the new policy from the next checkpoint on.
	for deadline := time.Now().Add(time.Minute); !c.warnsOfCompaction("consume t " + alone); {
		<-time.After(100 * time.Millisecond)
		if time.Now().After(deadline) {
			t.Fatal("consume --no-broker does not warn")
		}
	}
	if !c.warnsOfCompaction("export t --to alone " + alone) {
		t.Error("export --no-broker does not warn")
	}
}
