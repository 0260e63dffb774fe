package export

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestStepsRunRangesOfSplits(t *testing.T) {
	c := start(t)
	values := slices.Repeat(strings.Split("abcdefghijkl", ""), 5)
	c.produce(c.client, 0, values...)
	must(t, os.WriteFile("plan.json", c.export("plan t --to out --split-size 1k", 0, `"n": 4`), 0o644))
	c.export("run plan.json --splits 1:3", 0, "2 files")
	c.export("commit plan.json", 1, "the splits [0 3 4] are not finished")
	c.export("run out --splits 0-0", 0, "1 file")
	c.export("run plan.json --splits 3:100", 0, "2 files")
	c.export("run plan.json --splits 0:", 0, "60 rows")
	c.export("run plan.json --splits 5:", cli.ExitUsage, "the plan has 5")
	c.export("run plan.json --splits 1 --split 1", cli.ExitUsage, "mutually exclusive")
	for _, text := range []string{"2:2", "3-1", "-1", "1-", "a", "1,2", ""} {
		c.export("run plan.json --splits="+text, cli.ExitUsage, "is not a range of splits")
	}
	c.export("commit plan.json", 0, "60 rows")
	c.checkValues("out", values...)
}

// The splits at the end of the stored plan are damaged, so only a run that does not read them succeeds.
func TestStepsReadOnlyTheirPartOfALargePlan(t *testing.T) {
	c := start(t)
	var all []*kgo.Record
	for range 5000 {
		all = append(all, kgo.StringRecord(strings.Repeat("v", 1000)))
	}
	must(t, c.connect(kgo.ProducerBatchCompression(kgo.NoCompression())).ProduceSync(t.Context(), all...).FirstErr())
	for to, stored := range map[string]string{"files": "_firn/0000000001.json", "table --iceberg": "_firn/work/plan-first.json"} {
		var plan printedPlan
		must(t, json.Unmarshal(c.export("plan t --split-size 1k --to "+to, 0, ""), &plan))
		dir := strings.Fields(to)[0]
		text, err := os.ReadFile(dir + "/" + stored)
		must(t, err)
		split := fmt.Sprintf(`{"n":%d,`, len(plan.Splits)-10)
		must(t, os.WriteFile(dir+"/"+stored, []byte(strings.Replace(string(text), ","+split, ";"+split, 1)), 0o644))
		c.export("run "+dir+" --splits 100:103", 0, "3 files")
		c.export("commit "+dir, 1, "corrupt")
	}
}

func TestStepsIdentifyAPrintedPlanWithoutReadingItsSplits(t *testing.T) {
	unread := iotest.ErrReader(io.ErrClosedPipe)
	for _, printed := range []io.Reader{
		io.MultiReader(strings.NewReader(`{"id":"a","to":"x","topic":"t","columns":[],"splits":[`), unread),
		strings.NewReader(`{"columns":[],"splits":[],"id":"a","to":"x","topic":"t"}`),
	} {
		var named printedPlan
		if err := decodePlanName(printed, &named); err != nil || named.ID != "a" || named.To != "x" {
			t.Errorf("%+v, %v", named, err)
		}
	}
}

func TestStepsRenewThePinOfTheirPlan(t *testing.T) {
	c := start(t)
	c.produce(c.client, old, "a")
	c.produce(c.client, 0, "live")
	c.awaitUpload(0)
	c.export("plan t --to out --lease 1h", 0, "")
	c.agePin()
	c.export("run out --split 0", 0, "2 rows")
	c.checkLease(time.Hour)
	c.removePin()
	c.export("run out --split 0", 0, "the pin has expired or was removed")
	c.export("commit out", 0, "2 rows")
}

// Release 0.7 printed the destination of a plan with its fragment, which it ignored.
func TestStepsIgnoreAFragmentOnlyInAPrintedPlan(t *testing.T) {
	name := t.TempDir() + "/plan.json"
	must(t, os.WriteFile(name, []byte(`{"id":"a","to":"s3://b/c%23#d","topic":"t"}`), 0o644))
	for argument, want := range map[string]string{name: "s3://b/c%23", "s3://b/c#d": "s3://b/c#d"} {
		if named, err := readPlanArgument(argument); err != nil || named.To != want {
			t.Errorf("%s: %q, %v", argument, named.To, err)
		}
	}
}
