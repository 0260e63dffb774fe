package export

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/firntest"
	"github.com/firnlog/firn/internal/query/records"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cluster is a node with the topic "t" of one partition. Commands run in an empty folder.
type cluster struct {
	t      *testing.T
	node   *firn.Node
	store  string
	http   string // takes the place of the node's HTTP listener
	client *kgo.Client
	admin  *kadm.Client
}

func start(t *testing.T) *cluster {
	t.Chdir(t.TempDir())
	c := &cluster{t: t, store: t.TempDir()}
	c.node = firntest.Start(t, "firn.object.store=file://"+c.store, "firn.tier.checkpoint.interval.ms=1000",
		"firn.backup.interval.ms=0") // uploads do not wait, and a restore loses the active segments
	t.Setenv("FIRN_BROKERS", c.node.Addr())
	c.client = c.connect()
	c.admin = kadm.NewClient(c.client)
	c.create()
	return c
}

func (c *cluster) connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.node.Addr()), kgo.DefaultProduceTopic("t"))...)
	must(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

func (c *cluster) create() {
	_, err := c.admin.CreateTopic(c.t.Context(), 1, 1, map[string]*string{
		"remote.storage.enable": new("true"), "retention.ms": new("-1"),
	}, "t")
	must(c.t, err)
}

func (c *cluster) produce(client *kgo.Client, age time.Duration, values ...string) {
	for _, value := range values {
		must(c.t, client.ProduceSync(c.t.Context(), &kgo.Record{Value: []byte(value), Timestamp: time.Now().Add(-age)}).FirstErr())
	}
}

// old is more than segment.ms: the next new record seals the segment.
const old = 30 * 24 * time.Hour

// await asks until partition 0 has an offset.
func (c *cluster) await(offset int64, list func() (kadm.ListedOffsets, error)) {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); <-time.After(20 * time.Millisecond) {
		if listed, _ := list(); listed["t"][0].Offset >= offset {
			return
		}
	}
	c.t.Fatalf("offset %d was not reached", offset)
}

func (c *cluster) awaitUpload(last int64) {
	c.await(last, func() (kadm.ListedOffsets, error) { return c.admin.ListLatestRemoteOffsets(c.t.Context(), "t") })
}

func (c *cluster) deleteBefore(offset int64) {
	deleted, err := c.admin.DeleteRecords(c.t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: offset}}})
	must(c.t, err)
	must(c.t, deleted.Error())
}

func (c *cluster) checkPins(want int) {
	c.t.Helper()
	var pins view.Pins
	server := cli.AddHTTPFlag(&cobra.Command{})
	must(c.t, server.Set(c.node.HTTPAddr()))
	if err := server.Get(c.t.Context(), view.PathPins, &pins); err != nil || len(pins.Pins) != want {
		c.t.Errorf("pins: %+v, %v", pins, err)
	}
}

// export runs a command line, which must end with a status and print a text. It returns stdout.
func (c *cluster) export(line string, status int, text string) []byte {
	c.t.Helper()
	root := &cobra.Command{Use: "firn", SilenceErrors: true, SilenceUsage: true}
	root.SetFlagErrorFunc(cli.UsageError)
	root.AddCommand(Command())
	var out, notes bytes.Buffer
	root.SetOut(&out)
	root.SetErr(&notes)
	root.SetArgs(strings.Fields("export " + strings.ReplaceAll(line, "--http", "--http "+cmp.Or(c.http, c.node.HTTPAddr()))))
	err := root.ExecuteContext(c.t.Context())
	if all := fmt.Sprint(&out, &notes, err); cli.ExitStatus(err) != status || !strings.Contains(all, text) {
		c.t.Fatalf("%s: status %d, %s; want %d, %s", line, cli.ExitStatus(err), all, status, text)
	}
	return out.Bytes()
}

func (c *cluster) checkValues(folder string, want ...string) {
	c.t.Helper()
	var got []string
	names, _ := filepath.Glob(folder + "/*.parquet")
	for _, name := range names {
		rows, err := parquet.ReadFile[struct {
			Value string `parquet:"value,optional"`
		}](name)
		must(c.t, err)
		for _, row := range rows {
			got = append(got, row.Value)
		}
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("%s has %q, want %q", folder, got, want)
	}
}

// The first run exports the whole log.
func TestHistoryComesFromTheBucketAndTheTailFromTheBroker(t *testing.T) {
	c := start(t)
	c.export("t --to out --http", 0, "no new rows")
	c.produce(c.client, old, "a", "b", "c")
	c.produce(c.client, 0, "d")
	c.awaitUpload(2)
	var done result
	must(t, json.Unmarshal(c.export("t --to all --http -f json --progress json --limit 1MB/s", 0, `"rows":4,"files":1,"seconds_left":0`), &done))
	if done.BrokerBytes == 0 || done.BucketBytes != 3*done.BrokerBytes {
		t.Errorf("%+v", done)
	}
	c.checkValues("all", "a", "b", "c", "d")
	c.export("t --to all --http", 0, "no new rows")
	c.export("t --to out", 0, "exported")
	c.checkValues("out", "a", "b", "c", "d")
	c.export("t --to found --from-bucket", 0, "exported 4 rows")
	c.export("t --to strict --http --from-bucket file://"+c.store+"/missing", 1, "open the bucket")
	c.export("--from-bucket file://"+c.store+" t --to late --no-broker -o 1", 0, "exported 2 rows")
	c.export("t --to late --from-brokers", 0, "exported 1 row ")
	c.export("t --to late --from-bucket file://"+c.store+" --no-broker", 0, "no new rows")
	c.checkValues("late", "b", "c", "d")

	c.export("plan t --to pinned --http", 0, "")
	c.export("plan t --to lost --http", 0, "")
	c.checkPins(2)
	c.deleteBefore(2)
	c.export("t --to pinned --http", 0, "resuming uncommitted plan 1")
	c.checkValues("pinned", "a", "b", "c", "d")
	must(t, filepath.WalkDir(c.store, func(name string, _ fs.DirEntry, _ error) error {
		if !strings.HasSuffix(name, ".seg") {
			return nil
		}
		c.export("t --to "+filepath.Dir(name), 1, "the cluster's own prefix")
		return os.Remove(name)
	}))
	c.export("run lost --split 0", 0, ".seg is missing")
	c.export("commit lost --http", cli.ExitPartial, "missing: offsets 0 to 1 of partition 0")
	c.checkValues("lost", "c", "d")
	c.checkPins(0)
}

func TestPlainAndPackedObjectsOfOnePartitionAreExported(t *testing.T) {
	c := start(t)
	server, client := cli.HTTPFlag{Address: c.node.HTTPAddr()}, c.connect(kgo.ProducerBatchCompression(kgo.NoCompression()))
	var values []string
	for object := range 4 {
		pack := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "firn.remote.pack", Value: new(fmt.Sprint(object%2 == 1))}}
		_, err := c.admin.AlterTopicConfigs(t.Context(), pack, "t")
		must(t, err)
		for i := range 3 { // more than a chunk
			values = append(values, strings.Repeat(fmt.Sprintf("object %d, record %d; ", object, i), 25_000))
			c.produce(client, 0, values[len(values)-1])
		}
		must(t, server.Post(t.Context(), view.PathHistory+"/t/seal", &view.Done{}))
		c.awaitUpload(int64(len(values) - 1))
	}
	var objects view.TierObjects
	must(t, server.Get(t.Context(), view.PathTier+"/t", &objects))
	if e := objects.Entries; len(e) != 4 || e[0].Packed || !e[1].Packed || e[2].Packed || !e[3].Packed {
		t.Fatalf("the objects are %+v", e)
	}
	var done result
	must(t, json.Unmarshal(c.export("t --to pinned --http -f json", 0, ""), &done))
	if done.BrokerBytes != 0 || done.BucketBytes == 0 {
		t.Errorf("%+v", done)
	}
	c.checkValues("pinned", values...)
	c.export("t --to alone --no-broker -o 4 --from-bucket file://"+c.store, 0, "exported 8 rows")
	c.checkValues("alone", values[4:]...)
}

func TestOnlyCommittedTransactionsAreExported(t *testing.T) {
	c := start(t)
	producer := c.connect(kgo.TransactionalID("x"))
	for i, step := range []struct {
		value string
		end   kgo.TransactionEndTry
	}{{"a", kgo.TryCommit}, {"aborted", kgo.TryAbort}, {"b", kgo.TryCommit}} {
		must(t, producer.BeginTransaction())
		c.produce(producer, 0, step.value)
		c.export("t --to out --timeout 0", cli.ExitPartial, "no new rows")
		must(t, producer.EndTransaction(t.Context(), step.end))
		c.await(int64(2*i+2), func() (kadm.ListedOffsets, error) { return c.admin.ListCommittedOffsets(t.Context(), "t") })
		c.export("t --to out", 0, "")
	}
	c.checkValues("out", "a", "b")
	_, err := c.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "segment.ms", Value: new("60000")}}, "t")
	must(t, err)
	c.produce(c.client, -30*time.Minute, "c")
	c.awaitUpload(5)
	c.export("t --to uploaded --http -o :6 -f json", 0, `"broker_bytes": 0`)
	c.checkValues("uploaded", "a", "b")
}

func TestStepsMayBeRepeatedAndAPlanMayBeGivenUp(t *testing.T) {
	c := start(t)
	values := strings.Split("abcdefghijklmnopqrstuvwx", "")
	c.produce(c.client, 0, values...)
	must(t, os.WriteFile("plan.json", c.export("plan t --to out --split-size 1k", 0, ""), 0o644))
	c.export("plan t --to out -f text", 0, "0/12:24")
	c.export("run plan.json --split 1", 0, "12 rows")
	c.export("run out --split 1 -f json", 0, `"broker_bytes": 0`)
	c.export("run out --split 2", cli.ExitUsage, "the plan has 2")
	c.export("commit plan.json", 1, "the splits [0] are not finished")
	c.export("run plan.json --split 0", 0, "12 rows")
	c.export("commit plan.json", 0, "24 rows")
	c.export("commit plan.json", 0, "24 rows")
	c.export("run plan.json --split 0", 0, "already committed")
	c.checkValues("out", values...)
	must(t, os.WriteFile("plan.json", c.export("plan t --to out", 0, `"splits": []`), 0o644))
	c.export("commit plan.json", 0, "no new rows")

	c.produce(c.client, 0, "y")
	c.export("plan t --to out", 0, "")
	_, err := c.admin.DeleteTopic(t.Context(), "t")
	must(t, err)
	c.create()
	c.produce(c.connect(), 0, "z")
	c.export("t --to out", 1, "--give-up")
	c.export("commit out --give-up", cli.ExitPartial, "offsets 24 to 24")
	if out := c.export("t --to out -o end --max-misfits 1", 0, "has a different id"); !bytes.Contains(out, []byte("exported 1 row ")) {
		t.Errorf("%s", out)
	}
}

func TestDeadLettersCanBeProducedAndMistakesAreNamed(t *testing.T) {
	c := start(t)
	c.produce(c.client, 0, `{"a":1}`, "\xff")
	c.export("t --to 100%ü?#:x --schema infer", cli.ExitPartial, "1 record did not fit")
	must(t, os.Rename("100%ü?#:x", "out"))
	names, _ := filepath.Glob("out/_firn/dead/*.jsonl")
	letters, err := os.ReadFile(names[0])
	must(t, err)
	input, err := records.NewInput(bytes.NewReader(letters), records.FormatJSON, records.TextForm{}, nil)
	must(t, err)
	if back, err := input.Next(); err != nil || string(back.Value) != "\xff" {
		t.Errorf("%v, %v", back, err)
	}
	_, err = c.admin.CreateTopic(t.Context(), 1, 1, nil, "plan")
	must(t, err)
	for line, want := range map[string]string{
		"t --to out --schema raw": "created with --schema infer", "t --to out --partition-by day": "created with --partition-by none",
		"t --to out --binary": "has the type string", "--to out -- plan": "contains topic t", "t --to out -p 1": "no partition 1",
		"missing --to new": "UNKNOWN_TOPIC", "commit .": "has no plan", "commit " + names[0]: "is not the JSON",
		"commit new": "read the plan", "t --to other --scratch new": "with --scratch", "t --to " + names[0]: "not a directory",
	} {
		c.export(line, cli.ExitFailed, want)
	}
	for line, want := range map[string]string{
		"t": "--to is missing", "t --to hdfs:///t": "export to a directory", "t --to new --text --binary": "exclusive",
		"t --to new --schema x": "raw, infer", "t --to new -j 0": "--jobs", "t --to new --split-size 256": "at least",
		"t --to new --no-broker": "--from-bucket URL", "t --to new --limit fast": "number of bytes", "run out": "--split is missing",
		"t --to new --timeout -1s": "negative", "t --to new --timeout 1s --every 1m": "--timeout cannot be combined",
	} {
		c.export(line, cli.ExitUsage, want)
	}
	if _, err := os.Stat("new"); err == nil {
		t.Error("a refused command has made its folder")
	}
}

func TestMisfitsAreReportedAndTypesCanBeDeclared(t *testing.T) {
	c := start(t)
	c.produce(c.client, 0, `{"price":10}`)
	c.export("t --to inferred --schema infer -f json", 0, `"misfits": []`)
	c.export("t --to declared --schema infer --types price=double,tip=double", 0, "no sampled record has the field tip")
	c.produce(c.client, 0, `{"price":19.99}`, `{"price":0.5}`)
	c.export("t --to inferred --types price=double", cli.ExitFailed, "price has the type long, not double")
	c.export("plan t --to inferred", 0, "")
	c.export("run inferred --split 0", 0, `field "price": 2 values did not fit its column of type long`)
	var done result
	must(t, json.Unmarshal(c.export("commit inferred -f json", cli.ExitPartial, `--types "price=double"`), &done))
	if fmt.Sprint(done.Misfits) != "[{price long 2 double  }]" {
		t.Errorf("misfits: %v", done.Misfits)
	}
	c.produce(c.client, 0, `{"price":0.25}`)
	c.export("t --to inferred", cli.ExitPartial, "3 values did not fit")

	c.export("t --to declared -f json", 0, `"misfits": []`)
	var prices []float64
	names, _ := filepath.Glob("declared/*.parquet")
	for _, name := range names {
		rows, err := parquet.ReadFile[struct {
			Price float64 `parquet:"price,optional"`
		}](name)
		must(t, err)
		for _, row := range rows {
			prices = append(prices, row.Price)
		}
	}
	if !slices.Equal(prices, []float64{10, 19.99, 0.5, 0.25}) {
		t.Errorf("prices: %v", prices)
	}
	c.export("t --to raw --types price=double", cli.ExitFailed, "--schema infer")
	c.export("t --to new --schema infer --types price=money", cli.ExitUsage, "FIELD=TYPE")
}

func TestPlainFilesGetDecimalsDatesAndConvertedValues(t *testing.T) {
	c := start(t)
	c.produce(c.client, 0, `{"amount":"19.99","due":"1970-01-03","zip":10341}`)
	c.export("t --to out --schema infer -f json --types amount=decimal(12,2),due=date --types zip=text", 0, `"misfits": []`)
	type row struct {
		Amount int64  `parquet:"amount,optional,decimal(2:12)"`
		Due    int32  `parquet:"due,optional,date"`
		Zip    string `parquet:"zip,optional"`
	}
	names, _ := filepath.Glob("out/*.parquet")
	rows, err := parquet.ReadFile[row](names[0])
	if want := []row{{1999, 2, "10341"}}; err != nil || !slices.Equal(rows, want) {
		t.Errorf("got %v, %v, want %v", rows, err, want)
	}
	c.export("t --to new --schema infer --types amount=decimal(39,2)", cli.ExitUsage, "1 to 38 digits")
}

func TestTheTypesThatAReportSuggestsAreAccepted(t *testing.T) {
	c := start(t)
	c.produce(c.client, 0, `{"l":[{"a":1}],"list":1,"p":1,"a,b":1}`)
	c.export("t --to first --schema infer --types p=double", 0, "")
	c.produce(c.client, 0, `{"l":[{"a":0.5},3],"list":0.5}`, `{"l":7,"a,b":0.5}`)
	const types = `"a,b=double",l=json,list=double,p=double`
	c.export("t --to first", cli.ExitPartial, "--types '"+types+"'")
	c.export("t --to second --schema infer -f json --types "+types, 0, `"misfits": []`)
}
