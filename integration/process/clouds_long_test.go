//go:build integration && long

package process

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

// emulator is Azurite or fake-gcs-server on loopback. firn sends such an endpoint a static key or nothing, so it never
// looks for other credentials.
type emulator struct {
	address, format string
}

const azuriteKey = "ZHVtbXk="

func (e emulator) url(prefix string) string { return fmt.Sprintf(e.format, prefix, e.address) }

func serveEmulator(t *testing.T, name string) emulator {
	e := emulator{address: FreeAddress(t)}
	host, port, _ := net.SplitHostPort(e.address)
	var cmd *exec.Cmd
	if name == "azure" {
		t.Setenv("AZURITE_ACCOUNTS", "test:"+azuriteKey)
		t.Setenv("AZURE_STORAGE_CONNECTION_STRING", "")
		t.Setenv("AZURE_STORAGE_ACCOUNT", "test")
		t.Setenv("AZURE_STORAGE_KEY", azuriteKey)
		e.format = "azure://history/%s?account=test&endpoint=http://%s/test"
		cmd = exec.Command(Program(t, "FIRN_AZURITE", "../../.cache/azurite/node_modules/.bin/azurite-blob"), "--blobHost", host,
			"--blobPort", port, "--inMemoryPersistence", "--disableTelemetry", "--skipApiVersionCheck", "--silent", "--blobKeepAliveTimeout", "120")
	} else {
		e.format = "gs://history/%s?endpoint=http://%s"
		cmd = exec.Command(Program(t, "FIRN_FAKE_GCS", "../../bin/tools/fake-gcs-server"), "-scheme", "http", "-host", host, "-port", port,
			"-backend", "memory", "-log-level", "error")
	}
	cmd.Dir, cmd.Stderr = t.TempDir(), os.Stderr
	server := start(t, cmd)
	t.Cleanup(func() { server.kill() })
	Eventually(t, "the emulator listens", func(context.Context) bool {
		conn, err := net.Dial("tcp", e.address)
		return err == nil && conn.Close() == nil
	})
	if name == "gs" { // with versioning, which Azurite lacks
		response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Post("http://"+e.address+"/storage/v1/b",
			"application/json", strings.NewReader(`{"name":"history","versioning":{"enabled":true}}`))
		orFail(t, err)
		if response.Body.Close() != nil || response.StatusCode != http.StatusOK {
			t.Fatal(response.Status)
		}
	}
	return e
}

func eachEmulator(t *testing.T, test func(*testing.T, emulator)) {
	for _, name := range []string{"azure", "gs"} {
		t.Run(name, func(t *testing.T) { test(t, serveEmulator(t, name)) })
	}
}

func (e emulator) tryOpen(t *testing.T, prefix string) (*objectstore.Store, error) {
	store, err := open.Store(t.Context(), e.url(prefix), objectstore.Dependencies{
		Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(), Rand: rand.New(rand.NewPCG(1, 2)),
	})
	if err == nil {
		t.Cleanup(func() { store.Close() })
	}
	return store, err
}

func TestLongCloudsConformance(t *testing.T) {
	eachEmulator(t, func(t *testing.T, e emulator) {
		opened := 0
		objectstoretest.RunOnServer(t, func(t *testing.T) objectstore.Bucket {
			opened++
			store, err := e.tryOpen(t, strconv.Itoa(opened))
			orFail(t, err)
			return store
		})
		if strings.HasPrefix(e.format, "azure") {
			t.Setenv("AZURE_STORAGE_KEY", "d3Jvbmc=")
			if _, err := e.tryOpen(t, "p"); !errors.Is(err, objectstore.ErrDenied) || !strings.Contains(err.Error(), "AZURE_STORAGE_KEY") {
				t.Errorf("with a wrong key: %v", err)
			}
		}
	})
}

// uploadCloudRecords fills the topic t, and returns its values in order. The key of value-N is key-N.
func uploadCloudRecords(t *testing.T, node *Node) (values []string) {
	node.CreateTopic("t", 3, "remote.storage.enable=true", "local.retention.ms=1", "firn.remote.pack=false")
	var input strings.Builder
	for i := range 1000 {
		values = append(values, fmt.Sprintf("value-%04d", i))
		fmt.Fprintf(&input, "key-%04d %s\n", i, values[i])
	}
	produce := node.CLI("produce", "t", "-f", `%k %v\n`)
	produce.Stdin = input.String()
	produce.Output(t)
	node.CLI("tier", "upload", "t").Output(t)
	return values
}

func wantCloudRecords(t *testing.T, command Command, want []string) {
	t.Helper()
	if got := slices.Sorted(strings.FieldsSeq(command.Output(t))); !slices.Equal(got, want) {
		t.Fatalf("%.60q printed %d values, want %d: %.200s", command.Args, len(got), len(want), fmt.Sprint(got))
	}
}

// readCloudTable has static credentials, and stops unless the node's catalog names the emulator.
const readCloudTable = `
import sys
from pyiceberg.catalog import load_catalog
uri, emulator, key = sys.argv[1:]
lake = load_catalog(uri=uri, **{"gcs.oauth2.token": "dummy", "gcs.oauth2.token-expires-at": "4000000000000",
    "adls.connection-string": f"DefaultEndpointsProtocol=http;AccountName=test;AccountKey={key};BlobEndpoint=http://{emulator}/test"})
table = lake.load_table("web.t")
io, endpoint = {"gs": ("PyArrowFileIO", "gcs.service.host"),
    "abfss": ("FsspecFileIO", "adls.connection-string.test.dfs.core.windows.net")}[table.location().split(":")[0]]
assert type(table.io).__name__ == io and emulator in table.io.properties[endpoint]
for value in table.scan().to_arrow()["value"].to_pylist():
    print(value if isinstance(value, str) else value.decode())
`

func TestLongCloudsCluster(t *testing.T) {
	python := filepath.Join(Program(t, "FIRN_ICEBERG", "../../.cache/iceberg"), "bin", "python")
	t.Setenv("PYTHONPATH", Program(t, "FIRN_ADLFS", "../../.cache/adlfs"))
	eachEmulator(t, func(t *testing.T, direct emulator) {
		e, pairClaims := withClaimBarrier(t, direct)
		store := e.url("firn")
		cluster := ServeCluster(t, 3, "firn.object.store="+store, shortGrace, quickBackup, "default.replication.factor=3", "firn.tier.checkpoint.interval.ms=1000")
		node := cluster.Nodes[0]
		values := uploadCloudRecords(t, node)
		node.CLI("topic", "alter", "t", "-c", "firn.export.table=web.t", "-c", "firn.export.interval.ms=1000").Output(t)
		node.CLI("export", "t", "--to", e.url("plain")).Output(t)
		readTable := Command{Path: python, Args: []string{"-c", readCloudTable, "http://" + node.HTTP + "/iceberg", e.address, azuriteKey}}
		Eventually(t, "the table has a snapshot", func(context.Context) bool {
			_, body := node.Get("/iceberg/v1/namespaces/web/tables/t")
			return strings.Contains(body, "added-records")
		})
		wantCloudRecords(t, readTable, values)

		bucket, err := direct.tryOpen(t, "firn")
		orFail(t, err)
		stored := func() bool {
			return slices.ContainsFunc(objectstoretest.Keys(t, bucket), func(key string) bool {
				return strings.HasSuffix(key, ".seg") && strings.Contains(objectstoretest.ReadText(t, bucket, key), "value-0000")
			})
		}
		keys, storedBefore := filepath.Join(t.TempDir(), "keys"), stored()
		orFail(t, os.WriteFile(keys, []byte("key-0000\n"), 0o600))
		var erasure view.Erasure
		receipt := node.CLI("erase", "t", "--keys", keys, "--wait", "-f", "json").Output(t)
		orFail(t, json.Unmarshal([]byte(receipt), &erasure))
		if erasure.Receipt == nil || !strings.Contains(receipt, "soft") || !storedBefore || stored() {
			t.Errorf("a segment had the record before: %t, and has it now: %t\n%s", storedBefore, stored(), receipt)
		}
		values = values[1:]
		wantCloudRecords(t, readTable, values)
		wantCloudRecords(t, node.CLI("consume", "t", "--from-bucket", store), values)
		node.CreateTopic("again", 3)
		node.CLI("replay", "t", "--to", "again").Output(t)
		wantCloudRecords(t, node.CLI("consume", "again", "-o", "start:end"), values)
		node.CLI("tier", "verify", "t", "--depth", "data").Output(t)

		cluster.LoseDisks()
		replica := Serve(t, Options{Set: []string{"firn.attach=" + store}})
		wantCloudRecords(t, replica.CLI("consume", "t", "-o", "start:end"), values)
		replica.Stop()
		pairClaims()
		restoreTwiceAtOnce(t, cluster)
		cluster.StartRestored()
		wantCloudRecords(t, cluster.Nodes[1].CLI("consume", "t", "-o", "start:end"), values)
	})
}

// withClaimBarrier puts a proxy before an emulator. After pair is called, it holds the next conditional write outside
// a probe until a second one arrives.
func withClaimBarrier(t *testing.T, e emulator) (proxied emulator, pair func()) {
	proxy, transport := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: e.address}), &http.Transport{}
	proxy.Transport, proxy.ErrorLog = transport, slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	var awaited atomic.Int32
	both := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if (r.Header.Get("If-None-Match") != "" || r.URL.Query().Has("ifGenerationMatch")) && !strings.Contains(r.RequestURI, "probe") {
			switch awaited.Add(-1) {
			case 0:
				close(both)
			case 1:
				select {
				case <-both:
				case <-t.Context().Done():
				}
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(transport.CloseIdleConnections)
	t.Cleanup(server.Close)
	return emulator{server.Listener.Addr().String(), e.format}, func() { awaited.Store(2) }
}

// restoreTwiceAtOnce gives the first node the directory of the only restore that succeeds.
func restoreTwiceAtOnce(t *testing.T, cluster *Cluster) {
	dirs, results := []string{t.TempDir(), t.TempDir()}, make([]Result, 2)
	var group sync.WaitGroup
	for i, dir := range dirs {
		cluster.dirs[0] = dir
		command := cluster.RestoreCommand()
		group.Go(func() { results[i] = command.Run(t) })
	}
	group.Wait()
	winner := slices.IndexFunc(results, func(r Result) bool { return r.Status == 0 })
	if winner < 0 || results[1-winner].Status == 0 || !strings.Contains(results[1-winner].Stderr, "was taken over") {
		t.Fatalf("the restores: %+v", results)
	}
	cluster.dirs[0] = dirs[winner]
}

func TestLongCloudsTierCopy(t *testing.T) {
	from, to := serveEmulator(t, "azure"), serveEmulator(t, "gs")
	dir, setting := t.TempDir(), "firn.object.store="+from.url("first")
	node := Serve(t, Options{Dir: dir, Set: []string{setting}})
	values := uploadCloudRecords(t, node)
	for _, target := range []string{to.url("second"), from.url("third")} {
		node.Stop()
		Command{Path: Firn(t), Args: []string{"tier", "copy", "--data-dir", dir, "--set", setting, "--to", target}}.Output(t)
		setting = "firn.object.store=" + target
		node = Serve(t, Options{Dir: dir, Set: []string{setting}})
		node.CLI("tier", "verify", "t", "--depth", "data").Output(t)
		wantCloudRecords(t, node.CLI("consume", "t", "--from-bucket", target), values)
	}
}
