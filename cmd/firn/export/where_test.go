//go:build integration

package export

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestWhereIsRememberedAndStopsBeforeTheCommit(t *testing.T) {
	c := start(t)
	c.produce(c.client, 0, `{"n":1,"stray":1}`, `{"n":2}`, `{}`)
	destinations := []string{"t --to files", "t --to table --iceberg"}
	for _, to := range destinations {
		c.export(to+" --where m>1", 3, "no record has the field m")
		c.export(to+` --where n>"1"`, 3, "partition 0 offset 0")
		c.export(to+" --where n>1", 0, "1 row")
		c.export(to+" --where n>2", 1, "created with --where 'n>1'")
	}
	c.produce(c.client, 0, `{}`)
	for _, to := range destinations {
		c.export(to+" --where (n>1)", 0, "no new rows")
	}
	c.produce(c.client, 0, `{"n":3}`, `{"n":"x"}`, `{"n":0}`)
	for _, to := range destinations {
		c.export(to, 3, "partition 0 offset 5")
		c.export(to, 3, "partition 0 offset 5")
		c.export(to+" --skip-where-errors", 3, "left out 1 record")
		c.export(to, 0, "no new rows")
	}
	c.checkValues("files", `{"n":2}`, `{"n":3}`)
	c.export("t --to all", 0, "7 rows")
	c.export("t --to all --where n>1", 1, "created without --where")
	c.export("t --to new --iceberg --mode upsert --where n>1", 1, "cannot be combined with --where")
	c.export("t --to new --where n=1", 2, "use == to compare")

	plan := string(c.export("plan t -o :3 --to planned --schema infer --where n>1", 0, ""))
	if strings.Contains(plan, "stray") || !strings.Contains(strings.ReplaceAll(plan, " ", ""), `"version":6`) {
		t.Errorf("the plan has a column of a record that does not match, or an old version: %s", plan)
	}
}

func TestWhereSeesExcludedFields(t *testing.T) {
	c := start(t)
	c.produce(c.client, 0, `{"n":1,"secret":"a"}`, `{"n":2,"secret":"b"}`)
	c.export(`t --to out --schema infer --exclude secret --where secret=="b"`, 0, "1 row")
	c.produce(c.client, 0, `{"n":3,"secret":"b"}`, `{"n":4,"secret":"c"}`)
	c.export("t --to out", 0, "1 row")
}

func TestWhereStopsALaterRunAfterAFieldIsRenamed(t *testing.T) {
	c := start(t)
	c.produce(c.client, 0, `{"n":2}`)
	c.export("t --to out --where n>1", 0, "1 row")
	c.export("t --to optional --where has(n)&&n>1", 0, "1 row")
	renamed := make([]*kgo.Record, 100)
	for i := range renamed {
		renamed[i] = kgo.StringRecord(`{"number":2}`)
	}
	must(t, c.client.ProduceSync(t.Context(), renamed...).FirstErr())
	c.export("t --to out", 3, "no record has the field n (100 checked)")
	c.export("t --to out --skip-where-errors", 0, "nothing matched, and no record has the field n")
	c.export("t --to optional", 0, "no new rows")
}
