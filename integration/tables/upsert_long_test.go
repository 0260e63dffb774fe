//go:build integration && long

package tables

import (
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/process"
)

var (
	debeziumSeed  = flag.Int("debezium-seed", 1, "seed of TestLongDebeziumFollowsRandomChanges")
	debeziumSteps = flag.Int("debezium-steps", 25, "its steps, each of which alters every source table")
	recording     = flag.String("record", "", "absolute path of a file for its events and rows")
	upsertKeys    = flag.Uint64("keys", 50_000_000, "keys of TestLongUpsertsWithin300MB")
)

// It loads a table, updates half of its keys, and then a thousand.
func TestLongUpsertsWithin300MB(t *testing.T) {
	s := withFirn(t)
	s.sh("firn topic create users -p 4")
	for round, count := range []uint64{*upsertKeys, *upsertKeys / 2, min(*upsertKeys, 1000)} {
		for i := range count {
			id := i * 0x9e3779b97f4a7c15 // distinct, and in no order
			value := strconv.AppendUint([]byte(`{"name":"user","balance":`), id*uint64(round+3)>>20, 10)
			s.client.Produce(t.Context(), &kgo.Record{
				Topic: "users", Partition: int32(i % 4), Key: strconv.AppendUint(nil, id, 16), Value: append(value, '}'),
			}, nil)
		}
		s.check(s.client.Flush(t.Context()))
		export := exec.CommandContext(t.Context(), process.Firn(t), strings.Fields("export users --to lake --iceberg --schema infer --mode upsert -f json")...)
		export.Dir, export.Env, export.Stderr = s.dir, append(os.Environ(), s.env...), t.Output()
		var result struct{ Rows, Removed uint64 }
		s.check(json.Unmarshal(must(export.Output()), &result))
		peakMB := export.ProcessState.SysUsage().(*syscall.Rusage).Maxrss * 1024 / 1e6
		t.Logf("%d changes: %d MB, %v of CPU", count, peakMB, export.ProcessState.UserTime()+export.ProcessState.SystemTime())
		if result.Rows != count || result.Removed != count*uint64(min(round, 1)) || peakMB > 300 {
			t.Errorf("got %+v within %d MB", result, peakMB)
		}
	}
}

// background starts a server that ends with the test, and shows its output if the test fails.
func (s *site) background(cmd *exec.Cmd, stop os.Signal) {
	log := must(os.CreateTemp(s.dir, "*.log"))
	cmd.Stdout, cmd.Stderr, cmd.Cancel = log, log, func() error { return cmd.Process.Signal(stop) }
	s.check(cmd.Start())
	s.Cleanup(func() {
		_ = cmd.Wait()
		if output := must(os.ReadFile(log.Name())); log.Close() == nil && s.Failed() {
			s.Logf("%s: %s", cmd.Path, output[max(len(output)-5000, 0):])
		}
	})
}

// startPostgres starts a new database, and returns its port and a client.
func (s *site) startPostgres() (port string, psql func(sql string) string) {
	bin := process.Program(s, "FIRN_POSTGRES", "/usr/lib/postgresql/15/bin")
	data, attributes := must(os.MkdirTemp("", "firn-postgres")), &syscall.SysProcAttr{}
	s.Cleanup(func() { _ = os.RemoveAll(data) })
	if os.Getuid() == 0 { // PostgreSQL does not run as root
		const nobody = 65534
		attributes.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
		s.check(os.Chown(data, nobody, nobody))
	}
	server := func(program string, args ...string) *exec.Cmd {
		cmd := s.command(filepath.Join(bin, program), append(args, "-D", data)...)
		cmd.Dir, cmd.SysProcAttr = data, attributes
		return cmd
	}
	if output, err := server("initdb", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync").CombinedOutput(); err != nil {
		s.Fatalf("initdb: %v: %s", err, output)
	}
	free := must(net.Listen("tcp", "127.0.0.1:0"))
	_, port, _ = net.SplitHostPort(free.Addr().String())
	s.check(free.Close())
	s.background(server("postgres", "-h", "127.0.0.1", "-p", port, "-k", "", "-F", "-c", "wal_level=logical"), syscall.SIGQUIT)
	s.env = append(s.env, "PGHOST=127.0.0.1", "PGPORT="+port, "PGUSER=postgres", "PGTZ=UTC")
	s.await("PostgreSQL starts", func() bool { return s.command(filepath.Join(bin, "pg_isready")).Run() == nil })
	return port, func(sql string) string { return s.run(filepath.Join(bin, "psql"), "-XAtq", "-c", sql) }
}

func (s *site) startDebezium(port string, settings ...string) {
	s.save("worker.properties", fmt.Sprintf(`bootstrap.servers=%s
listeners=http://127.0.0.1:0
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
value.converter.replace.null.with.default=false
offset.storage.file.filename=offsets
offset.flush.interval.ms=200
plugin.discovery=service_load
`, s.broker.Address))
	s.save("connector.properties", fmt.Sprintf(`name=db
connector.class=io.debezium.connector.postgresql.PostgresConnector
plugin.name=pgoutput
database.hostname=127.0.0.1
database.port=%s
database.user=postgres
database.dbname=postgres
topic.prefix=db
skipped.operations=none
`, port)+strings.Join(settings, "\n"))
	path := process.Program(s, "FIRN_KAFKA_LIB", "../../.cache/kafka") + "/*:" + process.Program(s, "FIRN_DEBEZIUM", "../../.cache/debezium") + "/*"
	s.background(s.command("java", "-Xmx512M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", path,
		"org.apache.kafka.connect.cli.ConnectStandalone", "worker.properties", "connector.properties"), syscall.SIGKILL)
}

// Each step of the script ends with a row that marks it. After each, the table must equal the database's.
func TestLongDebeziumGivesTheTableOfPostgreSQL(t *testing.T) {
	s := withFirn(t)
	s.sh("firn topic create db.public.orders -p 1")
	port, psql := s.startPostgres()
	for i, step := range strings.Split(string(must(os.ReadFile("debezium/orders.sql"))), "\n-- step: ")[1:] {
		name, sql, _ := strings.Cut(step, "\n")
		t.Log(name)
		mark := fmt.Sprint("end-of-step-", i)
		psql(fmt.Sprintf("%s; insert into orders (id, note) values (%d, '%s')", sql, -1-i, mark))
		if i == 0 {
			s.startDebezium(port)
		}
		s.await(name, func() bool { return strings.Contains(s.sh("firn consume db.public.orders -o :end"), mark) })
		s.sh("firn export db.public.orders --to lake/orders --iceberg --schema connect --mode debezium")
		s.save("orders.jsonl", psql("select to_json(orders) from orders"))
		s.upserts("equals_postgres", "lake/orders", "orders.jsonl")
	}
	if events := s.sh("firn consume db.public.orders -o :end"); !strings.Contains(events, "__debezium_unavailable_value") {
		t.Error("no update has left a large value unchanged")
	}
}

// Random DDL and DML reach tables through killed runs and compacted topics. The last release starts half of the tables.
func TestLongDebeziumFollowsRandomChanges(t *testing.T) {
	s := withFirn(t)
	release := process.Program(s, "FIRN_1F846B96", "../../.cache/release/1f846b96/firn")
	port, _ := s.startPostgres()
	s.icebergScript("debezium.py", "create")
	s.startDebezium(port, "poll.interval.ms=50", "status.update.interval.ms=200", "transforms=shards",
		"transforms.shards.type=io.debezium.transforms.ByLogicalTableRouter", "transforms.shards.topic.regex=.*orders_.",
		"transforms.shards.topic.replacement=orders")
	t.Log(s.icebergScript("debezium.py", "differential", strconv.Itoa(*debeziumSeed), strconv.Itoa(*debeziumSteps), release, *recording))
}
