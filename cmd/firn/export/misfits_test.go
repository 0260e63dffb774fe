package export

import (
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestMisfitsOfADeclaredSchemaArePartialUntilTheyAreAccepted(t *testing.T) {
	c := start(t)
	produce := func(n string) {
		c.produce(c.client, 0, `{"schema":{"type":"struct","fields":[{"field":"n","type":"int64"}]},"payload":{"n":`+n+`}}`)
	}
	produce("1")
	c.export("t --to table --iceberg --schema connect", 0, "")
	produce(`"n/a"`)
	c.export("t --to table", cli.ExitPartial, `field "n": 1 value did not fit`)
	c.export("t --to files --schema connect", cli.ExitPartial, "--max-misfits 1 accepts")
	c.export("t --to others --schema connect --max-misfits -1", 0, "1 value did not fit")
	produce("2")
	c.export("t --to table -f json", cli.ExitPartial, "table_misfits")
	c.export("t --to table --max-misfits 1", 0, "")
	c.export("t --to table", 0, "")
	produce(`"n/a"`)
	c.export("t --to table", cli.ExitPartial, "2 values did not fit")
}

func TestARetryStaysPartialUntilItsMisfitsAreAccepted(t *testing.T) {
	c := start(t)
	destinations := []string{"t --to files", "t --to table --iceberg"}
	c.produce(c.client, 0, `{"n":1}`)
	for _, to := range destinations {
		c.export(to+" --schema infer", 0, "")
	}
	c.produce(c.client, 0, `{"n":"n/a"}`, "torn")
	for _, to := range destinations {
		c.export(to, cli.ExitPartial, "1 record did not fit")
		c.export(to+" -f json", cli.ExitPartial, `"misfit_count": 2`)
		must(t, os.WriteFile("plan.json", c.export("plan "+to, 0, ""), 0o644))
		c.export("commit plan.json", cli.ExitPartial, "--max-misfits 2 accepts")
		must(t, os.WriteFile("plan.json", c.export("plan "+to+" --max-misfits 2", 0, ""), 0o644))
		c.export("commit plan.json", 0, "")
		c.export(to, 0, "no new rows")
	}
}

func TestARunIsCompleteThroughItsStartUnlessATransactionOutlastsItsTimeout(t *testing.T) {
	c := start(t)
	through := func(line string, status int, text string) time.Time {
		t.Helper()
		var done result
		must(t, json.Unmarshal(c.export(line+" -f json", status, text), &done))
		at, _ := time.Parse(time.RFC3339, done.CompleteThrough)
		return at
	}
	c.produce(c.client, 0, "a")
	started := time.Now().Truncate(time.Millisecond)
	first := through("t --to table --iceberg", 0, "")
	if first.Before(started) || first.After(time.Now()) {
		t.Errorf("a run that started at %v is complete through %v", started, first)
	}
	producer := c.connect(kgo.TransactionalID("x"))
	must(t, producer.BeginTransaction())
	c.produce(producer, 0, "b")
	c.produce(c.client, 0, "c")
	if held := through("t --to table --timeout 300ms", cli.ExitPartial, "still open after 300ms"); !held.Equal(first) {
		t.Errorf("the time has moved from %v to %v", first, held)
	}
	c.export("plan t --to steps --timeout 0", cli.ExitPartial, "raise --timeout")
	for _, flags := range []string{"-p 0", "-o :1"} {
		if at := through("t --to table "+flags, 0, ""); !at.IsZero() {
			t.Errorf("with %s, the table is complete through %v", flags, at)
		}
	}
	must(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	if last := through("t --to table", 0, `"rows": 2`); !last.After(first) {
		t.Errorf("the time has stayed at %v", last)
	}
}

func TestASecondColumnIsPartialUntilItIsChosen(t *testing.T) {
	c := start(t)
	produce := func(kind, n string) {
		c.produce(c.client, 0, `{"schema":{"type":"struct","fields":[{"field":"n","type":"`+kind+`"}]},"payload":{"n":`+n+`}}`)
	}
	produce("int64", "1")
	c.export("t --to table --iceberg --schema connect --rewrite-max-bytes 1", 0, "")
	produce("double", "1.5")
	c.export("t --to table", cli.ExitPartial, "read the columns n, n_2 together")
	c.export("t --to table --max-misfits 5", cli.ExitPartial, "--type-changes add accepts")
	c.export("t --to table --type-changes add", 0, "")
	c.export("t --to table", 0, "")
}
