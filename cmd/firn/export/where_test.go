//go:build integration

package export

import (
	"encoding/binary"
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

func TestWhereNamesBinaryKeysAndRemembersTheirEncoding(t *testing.T) {
	c := start(t)
	produce := func(keys ...uint64) {
		for _, key := range keys {
			record := kgo.KeySliceRecord(binary.BigEndian.AppendUint64(nil, key), []byte(`{}`))
			must(t, c.client.ProduceSync(t.Context(), record).FirstErr())
		}
	}
	produce(41, 42)
	c.export(`t --to text --where record.key=="42"`, 0, "use the key encoding long")
	c.export(`t --to text --key-encoding long`, 1, `created with --where 'record.key=="42"':`)
	c.export(`t --to text --key-encoding text --decode`, 0, "no new rows")
	destinations := []string{"t --to files", "t --to table --iceberg"}
	for _, to := range destinations {
		c.export(to+" --key-encoding long", 1, "require --where")
		c.export(to+" --where record.key==42 --key-encoding long", 0, "1 row")
	}
	produce(42, 43, 42)
	for _, to := range destinations {
		c.export(to+" --key-encoding text", 1, "'record.key==42' --key-encoding long")
		c.export(to+" --decode=none", 1, "'record.key==42' --key-encoding long")
		c.export(to, 0, "2 rows")
		c.export(to+" --where record.key==42 --key-encoding long", 0, "no new rows")
	}
	c.export("t --to new --where record.key==42 --key-encoding huge", 2, "unknown key encoding")
}

func TestWhereObeysAndRemembersDecode(t *testing.T) {
	c := start(t)
	const framed, filter = "\x00\x00\x00\x00\x09abc", `t --to out --where record.value.endsWith("abc")`
	c.produce(c.client, 0, framed, "other")
	c.export(filter, 1, "no broker advertises a schema registry")
	c.export(filter+" --decode=none", 0, "1 row")
	c.produce(c.client, 0, framed, framed)
	c.export("t --to out", 0, "2 rows")
}
