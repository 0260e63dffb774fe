package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/metastore/command"
)

func TestOperateFeatureLevel(t *testing.T) {
	t.Parallel()
	var s shell
	s.broker, s.http = startNode(t, "firn.initial.version=12")
	s.expectWords(t, "cluster feature-level --raise 12", 0, "feature level 12\n")
	s.expectWords(t, "cluster feature-level --raise 13 --dry-run", 0, "level 12, would be raised to 13")
	s.expectWords(t, "cluster feature-level --raise 999", cli.ExitFailed, "supports levels")
	advised := strings.Fields(strings.Replace(command.RaiseCommand(13), "HOST:PORT", s.broker, 1))
	if got := firn(t, "", advised[1:]...); !strings.Contains(got.out, "level 13, raised from 12") {
		t.Errorf("%s: %+v", advised, got)
	}
	s.expectWords(t, "cluster feature-level", 0, "feature level 13\n")
	s.expectWords(t, "cluster feature-level --raise 12", cli.ExitFailed, "cannot be lowered")
}

func TestOperateBrokerSettings(t *testing.T) {
	t.Parallel()
	var s shell
	s.broker, _ = startNode(t)
	s.expectWords(t, "broker config -c message.max.bytes=2MiB --dry-run", 0, "would be set")
	s.expectWords(t, "broker config", 0, "nothing is set")
	s.ok(t, "", "broker config -c message.max.bytes=2MiB")
	s.ok(t, "", "broker config 1 -c message.max.bytes=3MiB")
	s.expectWords(t, "broker config", 0, "2097152")
	s.expectWords(t, "broker config 1", 0, "3145728", "broker, dynamic")
	s.ok(t, "", "broker config 1 --delete message.max.bytes")
	s.expectWords(t, "broker config 1 --all", 0, "2097152", "num.partitions")
	s.expectWords(t, "broker config 7", cli.ExitFailed, "not running")
	s.expectWords(t, "broker config -c retention.ms=1d", cli.ExitFailed, "log.retention.ms")
	s.expectWarning(t, "broker config --delete retention.ms", "no broker setting retention.ms")
	s.expectWords(t, "group config g -c consumer.session.timeout.ms=50s", 0, "50000")
}

func TestOperateUploadAndUsage(t *testing.T) {
	t.Parallel()
	s := startWithAges(t, "firn.console.prices=gb_month=1,writes=1,reads=1,currency=EUR")
	s.expectWords(t, "tier upload local", cli.ExitFailed, "remote.storage.enable=true")
	s.expectWords(t, "tier upload tiered -f json", 0, `"remote_end_offset": 5`)
	s.expectWords(t, "tier status", 0, "0–5")
	s.expectWords(t, "tier usage", 0, "\ntiered ", "EUR", "omits 1 topic", "minimum storage times: 0.00 EUR")
	s.expectWords(t, "tier usage tiered", 0, "\nMONTH", "<0.01 EUR")
	s.expectWords(t, "topic describe tiered", 0, "remote segment", "EUR a month", "268435456")
	s.expectWarning(t, "topic describe tiered --http "+closedPort(t))

	s.ok(t, "", "topic create late -p 2 -c remote.storage.enable=true -c remote.copy.lag.ms=1d -c remote.copy.lag.bytes=1GiB")
	s.ok(t, "a\n", "produce late -p 0")
	s.expectWords(t, "tier upload late --timeout 1ms", cli.ExitFailed, "did not finish", "uploading up to offset 1", "uploaded")

	s.expectWords(t, "topic tables", 0, "no managed tables")
	s.expectWords(t, "topic tables tiered missing", cli.ExitPartial, "UNKNOWN_TOPIC")
}

// A node in the test's process cannot maintain tables.
func TestOperateListsTables(t *testing.T) {
	t.Parallel()
	b := brokerWithTable()
	routes := http.NewServeMux()
	routes.HandleFunc("/api/v1/topics/t/table", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"state":"failing","reason":"no catalog","lag_ms":61000}`)
	})
	server := httptest.NewServer(routes)
	defer server.Close()
	shell{broker: b.start(t)}.expectWords(t, "topic tables --http "+server.URL, 0, "shop.orders  failing  1m1s", "no catalog")
}

func TestOperateWithKafkasFlags(t *testing.T) {
	t.Parallel()
	broker, _ := startNode(t)
	got := firn(t, "", "topic", "create", "t", "--bootstrap-server", broker, "--replication-factor", "2")
	if !strings.Contains(got.err, "INVALID_REPLICATION_FACTOR") {
		t.Errorf("%+v", got)
	}
	if flag, command := firn(t, "", "--version"), firn(t, "", "version"); flag != command {
		t.Errorf("--version: %+v, want %+v", flag, command)
	}
}

func TestOperateElectionsCheckTheSelection(t *testing.T) {
	t.Parallel()
	var s shell
	s.broker, _ = startNode(t)
	s.ok(t, "", "topic create t")
	s.expectWords(t, "cluster elect-leaders", 0, "no partition needs")
	s.expectWords(t, "cluster elect-leaders --unclean", cli.ExitUsage, "--all")
	s.expectWords(t, "cluster elect-leaders t:1", cli.ExitFailed, "no partition 1")
	s.expectWords(t, "cluster elect-leaders missing", cli.ExitFailed, "UNKNOWN_TOPIC")
}
