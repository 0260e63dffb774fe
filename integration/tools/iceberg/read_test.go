package iceberg

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	apache "github.com/apache/iceberg-go"
	apacheio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// site is a broker and a directory for tables. Each table has the name of its topic.
type site struct {
	*testing.T
	binary, dir, broker string
}

func newSite(t *testing.T) *site {
	s := &site{T: t, binary: must(filepath.Abs(cmp.Or(os.Getenv("FIRN_BIN"), "../../../bin/firn"))), dir: t.TempDir()}
	serve := exec.CommandContext(t.Context(), s.binary, "serve", "--format", "json", "--data-dir", t.TempDir(),
		"--set", "listeners=PLAINTEXT://127.0.0.1:0", "--set", "firn.http.listener=127.0.0.1:0",
		"--set", "firn.log.dirs.reserve.bytes=0", "--set", "firn.registry.listener=127.0.0.1:0")
	log := must(serve.StderrPipe())
	serve.Stdout = serve.Stderr
	if err := serve.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { serve.Wait() })
	for lines := bufio.NewScanner(log); lines.Scan(); {
		var entry struct{ Msg, Kafka string }
		if json.Unmarshal(lines.Bytes(), &entry) == nil && entry.Msg == "broker is ready" {
			go io.Copy(io.Discard, log)
			s.broker = entry.Kafka
			return s
		}
		t.Log(lines.Text())
	}
	t.Fatal("the broker did not start")
	return nil
}

func (s *site) firn(line string, input ...string) {
	s.Helper()
	cmd := exec.CommandContext(s.Context(), s.binary, strings.Fields(line)...)
	cmd.Dir, cmd.Env = s.dir, append(os.Environ(), "FIRN_BROKERS="+s.broker, "FIRN_PROFILE=none")
	cmd.Stdin = strings.NewReader(strings.Join(input, "\n"))
	if output, err := cmd.CombinedOutput(); err != nil {
		s.Fatalf("firn %s: %v\n%s", line, err, output)
	}
}

// export produces records in the format of `firn produce -f json`, and exports them.
func (s *site) export(topic, flags string, records ...string) {
	s.Helper()
	if _, err := os.Stat(filepath.Join(s.dir, topic)); err != nil {
		s.firn("topic create " + topic + " -p 1 -c retention.ms=-1")
	}
	s.firn("produce -f json "+topic, records...)
	s.firn("export " + topic + " --iceberg --to " + topic + " " + flags)
}

func (s *site) open(topic string) *table.Table {
	metadata := filepath.Join(s.dir, topic, "metadata")
	location := fmt.Sprintf("file://%s/v%s.metadata.json", metadata, must(os.ReadFile(metadata+"/version-hint.text")))
	return must(table.NewFromLocation(s.Context(), []string{topic}, location, apacheio.LoadFSFunc(nil, location), nil))
}

// expect compares some columns of a scan's rows, in any order.
func (s *site) expect(scan *table.Scan, columns string, want ...string) {
	s.Helper()
	_, batches, err := scan.ToArrowRecords(s.Context())
	if err != nil {
		s.Fatal(err)
	}
	var text bytes.Buffer
	for batch, err := range batches {
		if err == nil {
			err = array.RecordToJSON(batch, &text)
		}
		if err != nil {
			s.Fatal(err)
		}
	}
	var got []string
	for rows := json.NewDecoder(&text); rows.More(); {
		var row map[string]any
		if err := rows.Decode(&row); err != nil {
			s.Fatal(err)
		}
		var cells []string
		for _, column := range strings.Fields(columns) {
			cells = append(cells, fmt.Sprint(row[column]))
		}
		got = append(got, strings.Join(cells, " "))
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		s.Errorf("%s: got %q, want %q", columns, got, want)
	}
}

func TestRawValues(t *testing.T) {
	s := newSite(t)
	s.export("text", "", `{"key":"a","value":"é"}`, `{"key":"b","value":null}`)
	s.expect(s.open("text").Scan(), "offset key value", "0 a é", "1 b <nil>")
	s.export("binary", "--binary", `{"value":"abc"}`)
	s.expect(s.open("binary").Scan(), "offset value", "0 YWJj")
}

func TestNewColumnsAndTimeTravel(t *testing.T) {
	s := newSite(t)
	s.export("t", "--schema infer", `{"value":{"n":1,"place":{"zip":"a"}}}`)
	first := s.open("t").CurrentSnapshot().SnapshotID
	s.export("t", "", `{"value":{"n":2,"place":{"zip":"b","floor":3},"tags":["x","y"]}}`)
	s.expect(s.open("t").Scan(), "n place tags", "1 map[floor:<nil> zip:a] <nil>", "2 map[floor:3 zip:b] [x y]")
	s.expect(s.open("t").Scan(table.WithSnapshotID(first)), "n", "1")
}

func TestAQueryByDaySkipsOtherFiles(t *testing.T) {
	s := newSite(t)
	var records []string
	for day := 1; day <= 20; day++ {
		records = append(records, fmt.Sprintf(`{"value":"%d","timestamp":"2013-01-%02[1]dT10:00:00Z"}`, day))
	}
	s.export("t", "--partition-by day", records...)
	filter := table.WithRowFilter(apache.GreaterThanEqual(apache.Reference("timestamp"), "2013-01-19T00:00:00+00:00"))
	s.expect(s.open("t").Scan(filter), "value", "19", "20")
	if tasks := must(s.open("t").Scan(filter).PlanFiles(t.Context())); len(tasks) != 2 {
		t.Errorf("the query reads %d files", len(tasks))
	}
}

func TestMergedFiles(t *testing.T) {
	s := newSite(t)
	var want []string
	for n := range 10 {
		s.export("t", "--schema infer", fmt.Sprintf(`{"value":{"n":%d}}`, n))
		want = append(want, fmt.Sprint(n))
	}
	s.expect(s.open("t").Scan(), "n", want...)
	if tasks := must(s.open("t").Scan().PlanFiles(t.Context())); len(tasks) >= len(want) {
		t.Errorf("%d files were not merged", len(tasks))
	}
}

func TestUpserts(t *testing.T) {
	s := newSite(t)
	for _, deletes := range []string{"position", "rewrite"} {
		var records, want []string
		for n := range 10 {
			records, want = append(records, fmt.Sprintf(`{"key":"%d","value":{"n":%[1]d}}`, n)), append(want, fmt.Sprint(n, n))
		}
		s.export(deletes, "--schema infer --mode upsert --deletes "+deletes, records...)
		s.export(deletes, "", `{"key":"0","value":null}`, `{"key":"1","value":{"n":100}}`)
		s.expect(s.open(deletes).Scan(), "kafka_key n", append(want[2:], "1 100")...)
		tasks := must(s.open(deletes).Scan().PlanFiles(t.Context()))
		if slices.ContainsFunc(tasks, func(task table.FileScanTask) bool { return len(task.DeleteFiles) > 0 }) != (deletes == "position") {
			t.Errorf("--deletes %s: %v", deletes, tasks)
		}
	}
}

func TestDebeziumWithConnectsTypes(t *testing.T) {
	const row = `"type":"struct","optional":true,"fields":[{"field":"id","type":"int32"},{"field":"weight","type":"float"},
		{"field":"price","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2","connect.decimal.precision":"9"}},
		{"field":"due","type":"int32","name":"io.debezium.time.Date"}]`
	event := func(id int, op, after string) string {
		return fmt.Sprintf(`{"key":{"schema":{"type":"struct","fields":[{"field":"id","type":"int32"}]},"payload":{"id":%d}},
			"value":{"schema":{"type":"struct","fields":[{"field":"after",%s},{"field":"op","type":"string"}]},
			"payload":{"op":%q,"after":%s}}}`, id, row, op, after)
	}
	s := newSite(t)
	s.export("t", "--schema connect --mode debezium",
		event(1, "r", `{"id":1,"weight":1,"price":"AQ==","due":0}`), event(2, "c", `{"id":2,"weight":1,"price":"AQ==","due":0}`))
	s.export("t", "", event(1, "d", "null"), event(2, "u", `{"id":2,"weight":1.5,"price":"BNI=","due":1}`))
	s.expect(s.open("t").Scan(), "id weight price due", "2 1.5 12.34 1970-01-02")
}

func TestAnAvroSchemaThatEvolves(t *testing.T) {
	const fields = `{"name":"tags","type":{"type":"map","values":"string"}},
		{"name":"due","type":{"type":"int","logicalType":"date"}}`
	s := newSite(t)
	s.firn("topic create t -p 1")
	for _, version := range [][2]string{
		{`{"name":"n","type":"int"}`, `"n":1`},
		{`{"name":"n","type":"long"},{"name":"note","type":"string","default":""}`, `"n":2,"note":"new"`},
	} {
		s.firn("schema add t-value - --type avro", `{"type":"record","name":"T","fields":[`+fields+`,`+version[0]+`]}`)
		s.firn("produce t --schema t-value", `{"tags":{"a":"b"},"due":"2013-01-02",`+version[1]+`}`)
		s.firn("export t --iceberg --to t --schema registry")
	}
	s.expect(s.open("t").Scan(), "n note due tags", "1 <nil> 2013-01-02 [map[key:a value:b]]",
		"2 new 2013-01-02 [map[key:a value:b]]")
}
