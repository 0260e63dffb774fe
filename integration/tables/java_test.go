//go:build integration

package tables

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/process"
)

// javaJudge is iceberg/servlet/Judge.java beside a broker.
type javaJudge struct {
	*site
	url    string
	input  io.Writer
	output *bufio.Reader
}

func newJavaJudge(t *testing.T) *javaJudge {
	jars := process.Program(t, "FIRN_ICEBERG_SERVLET", "../../.cache/iceberg-servlet")
	j := &javaJudge{site: withFirn(t)}
	cmd := j.command("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dfile.encoding=UTF-8", "-cp", jars+"/*",
		must(filepath.Abs("iceberg/servlet/Judge.java")), j.dir)
	j.input, j.output, cmd.Stderr = must(cmd.StdinPipe()), bufio.NewReader(must(cmd.StdoutPipe())), t.Output()
	j.check(cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	j.url = j.line()
	return j
}

func (j *javaJudge) line() string {
	line, err := j.output.ReadString('\n')
	j.check(err)
	return strings.TrimSpace(line)
}

// metadata returns the newest metadata file of a table without a catalog.
func (j *javaJudge) metadata(table string) string {
	hint := must(os.ReadFile(filepath.Join(j.dir, table, "metadata/version-hint.text")))
	return filepath.Join(j.dir, table, "metadata", "v"+string(hint)+".metadata.json")
}

func (j *javaJudge) verdict(table string) string {
	if !strings.Contains(table, ".") {
		table = j.metadata(table)
	}
	fmt.Fprintln(j.input, table)
	return j.line()
}

func (j *javaJudge) expect(table string, rows int) {
	j.Helper()
	if got := j.verdict(table); got != fmt.Sprint(rows, " rows") {
		j.Errorf("%s: got %s, want %d rows", table, got, rows)
	}
}

func (j *javaJudge) produce(topic string, key int, value string) {
	j.check(j.client.ProduceSync(j.Context(), &kgo.Record{Topic: topic, Key: fmt.Append(nil, key), Value: []byte(value)}).FirstErr())
}

func (j *javaJudge) createTopic(name string) { must(j.admin.CreateTopic(j.Context(), 1, 1, nil, name)) }

// awkwardNames collide with each other, with partition fields, or with the names of firn and Iceberg.
var awkwardNames = []string{
	"created_day", "Created_Day", "created_hour", "created_month", "tenant_id", "tenant.id", "tenant_id_bucket", "n_bucket",
	"n_truncate", "kafka_timestamp_day", "KAFKA_OFFSET", "Other", "_file", "_pos", "", " ", "1st", "a-b", "a_b", "A b",
	"element", "Element", "Key", "value", "\u00b5s", "\u03bcs", "οδος", "ΟΔΟΣ", "οδοσ", "İd", "i\u0307d", "id", "ſ", "s", "名前",
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func awkwardObject(r *rand.Rand, depth int) map[string]any {
	object := map[string]any{}
	for range 6 - 2*depth {
		value := pick[any](r, 1, 1.5, "text", true, nil, "2026-01-01T10:00:00Z")
		if depth < 2 && r.IntN(4) == 0 {
			inner := awkwardObject(r, depth+1)
			value = pick[any](r, inner, []any{inner})
		}
		object[pick(r, awkwardNames...)] = value
	}
	return object
}

// randomTable exports random records with random options. Odd seeds commit through the catalog.
func (j *javaJudge) randomTable(seed, runs int) {
	r, topic := rand.New(rand.NewPCG(uint64(seed), 0)), fmt.Sprint("seed", seed)
	table, to, upserts := topic, "--iceberg --to "+topic, seed%4 >= 2
	if seed%2 == 1 {
		table, to = "lake."+topic, "--catalog "+j.url+" --table lake."+topic
	}
	line := fmt.Sprintf("export %s %s --schema infer --max-misfits -1 --type-changes %s --partition-by %s", topic, to,
		pick(r, "rewrite", "rewrite", "add", "other"),
		pick(r, "none", "day", "day(created)", "tenant.id", "hour(created),bucket(2,n)", "truncate(2,n),month(created)", "Größe,bucket(2,tenant.id)"))
	if upserts {
		line += " --mode upsert"
	}
	j.createTopic(topic)
	keys, records := map[int]bool{}, 0
	for run := range runs {
		for range 4 {
			object, key := awkwardObject(r, 0), r.IntN(8)
			object["created"] = pick(r, "1969-12-31T23:00:00Z", "2026-01-01T10:00:00Z")
			object["tenant"], object["n"], object["Größe"] = map[string]int{"id": r.IntN(2)}, r.IntN(3)-1, pick(r, "S", "é")
			object["price"], object["items"] = 1+float64(run)/2, []any{map[string]int{"Element": 1}}
			object["rows"] = []any{map[string]any{"element": map[string]int{"x": 1, "Element": 2}}, map[string]int{pick(r, "X", "y", "y"): 2}}
			j.produce(topic, key, string(must(json.Marshal(object))))
			keys[key], records = true, records+1
		}
		property := pick(r, "gc.enabled=false", "gc.enabled=", "history.expire.max-snapshot-age-ms=1", "write.merge.mode=copy-on-write",
			"write.metadata.previous-versions-max=1", "write.parquet.compression-codec=gzip", "write.target-file-size-bytes=1000")
		j.run(process.Firn(j), strings.Fields(line+" --properties "+property)...)
		if upserts {
			records = len(keys)
		}
		j.expect(table, records)
	}
}

// brokenTable gives a partition field the name of a column, as release 0.5 did.
func (j *javaJudge) brokenTable() {
	j.createTopic("broken")
	j.produce("broken", 1, `{"created":"2026-01-01T10:00:00Z","created_day":7}`)
	j.sh("firn export broken --to broken --iceberg --schema infer --partition-by 'day(created)'; sed -i s/created_day_/created_day/ broken/metadata/*.json")
	if got := j.verdict("broken"); !strings.Contains(got, "created_day") {
		j.Errorf("the library accepts the broken table: %s", got)
	}
	j.sh("firn export broken --to broken")
	j.expect("broken", 1)
}

// uuidTable is partitioned by UUIDs with all signs.
func (j *javaJudge) uuidTable() {
	must(http.Post(j.url+"/v1/namespaces", "application/json", strings.NewReader(`{"namespace":["own"]}`))).Body.Close()
	created := must(http.Post(j.url+"/v1/namespaces/own/tables", "application/json", strings.NewReader(`{"name":"shops",
		"schema":{"type":"struct","fields":[{"id":1,"name":"shop","type":"uuid","required":false}]},
		"partition-spec":{"spec-id":0,"fields":[{"source-id":1,"field-id":1000,"name":"shop","transform":"identity"}]}}`)))
	created.Body.Close()
	if created.StatusCode != http.StatusOK {
		j.Fatal(created.Status)
	}
	j.createTopic("shops")
	for i := range 16 {
		j.produce("shops", i, fmt.Sprintf(`{"shop":"%x0000000-0000-0000-%x000-000000000000"}`, i/4*5, i%4*5))
	}
	j.sh("firn export shops --schema infer --table own.shops --catalog " + j.url)
	j.expect("own.shops", 16)
}

func TestIcebergsJavaLibraryLoadsAndPlansEveryTable(t *testing.T) {
	j := newJavaJudge(t)
	j.brokenTable()
	j.uuidTable()
	for seed := range 6 {
		j.randomTable(seed, 3)
	}
}
