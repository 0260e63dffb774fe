//go:build integration

package main

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// unzip returns the files of an archive, with the profiles decompressed.
func unzip(t *testing.T, name string) map[string]string {
	t.Helper()
	archive, err := zip.OpenReader(name)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	files := map[string]string{}
	for _, file := range archive.File {
		r, err := file.Open()
		if err == nil && strings.HasSuffix(file.Name, ".pprof") {
			r, err = gzip.NewReader(r)
		}
		var content bytes.Buffer
		if err == nil {
			_, err = io.Copy(&content, r)
		}
		if err != nil {
			t.Fatalf("%s: %v", file.Name, err)
		}
		files[file.Name] = content.String()
	}
	return files
}

func requireInFiles(t *testing.T, files, want map[string]string) {
	t.Helper()
	for name, text := range want {
		if !strings.Contains(files[name], text) {
			t.Errorf("%s lacks %q: %.500s", name, text, files[name])
		}
	}
}

func TestDiagnoseWritesNoSecretAndNoRecord(t *testing.T) {
	const secret = "hunter2"
	dir := t.TempDir()
	catalog := dir + "/catalog.properties"
	if err := os.WriteFile(catalog, []byte("uri=http://"+closedPort(t)+"\ntoken="+secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startSecured(t, "firn.http.pprof=true", "firn.export.catalog="+catalog,
		"sasl.oauthbearer.assertion.claim.aud=http://u:"+secret+"@"+closedPort(t),
		"firn.console.schema.registry.user.info=u:"+secret, "delegation.token.secret.key="+secret,
		"sasl.oauthbearer.token.endpoint.url=https://"+closedPort(t)+"/token?unusual="+secret,
		"sasl.kerberos.kinit.cmd=kinit --password="+secret)
	expect(t, 0, "topic create orders -c retention.ms=12345678")
	if got := firn(t, secret+"\n", "produce", "orders", "-k", secret, "-H", "h="+secret); got.status != 0 {
		t.Fatal(got.err)
	}
	if got := firn(t, secret+"\n", "user", "add", "viewer"); got.status != 0 {
		t.Fatal(got.err)
	}
	expect(t, 0, "acl add viewer --cluster --operation describe")
	viewer := s.properties("viewer", "sasl.username=viewer", "sasl.password="+secret)

	expect(t, 0, "diagnose -o all.zip --cpu-seconds 1", "Wrote all.zip with 13 files")
	all := unzip(t, "all.zip")
	requireInFiles(t, all, map[string]string{
		"summary.json": `"missing": []`, "cluster/topics.json": "12345678", "cluster/quorum.json": "LeaderID",
		"node-1/version.json": `"go": "go1.`, "node-1/features.json": "firn.version", "node-1/settings.json": catalog,
		"node-1/health.json": `"status": "`, "node-1/metrics.txt": `topic="orders"`, "node-1/readiness.txt": "is ready",
		"node-1/goroutines.txt": "goroutine profile", "node-1/heap.pprof": "inuse_space", "node-1/cpu.pprof": "cpu",
	})
	// A release has no symbol table, and neither has this test, so a profile must name its functions itself.
	if !regexp.MustCompile(`firnlog/firn/[a-z/]+\.(\(\*)?[A-Z]`).MatchString(all["node-1/heap.pprof"]) {
		t.Error("the heap profile names none of firn's functions")
	}
	expect(t, cli.ExitFailed, "diagnose -o all.zip", "file exists")
	if info, err := os.Stat("all.zip"); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the archive is %v, %v", info, err)
	}

	expect(t, cli.ExitPartial, "diagnose -o some.zip --node-http http://u:"+secret+"@"+closedPort(t)+viewer,
		"node-1/heap.pprof User:viewer is not authorized", "node-1/settings.json", "http-1/ cannot reach")
	some := unzip(t, "some.zip")
	requireInFiles(t, some, map[string]string{"node-1/version.json": `"id": 1`})
	for _, name := range []string{"settings.json", "goroutines.txt", "heap.pprof", "cpu.pprof"} {
		if some["node-1/"+name] != "" {
			t.Errorf("Describe on the cluster is enough for %s", name)
		}
	}
	for _, files := range []map[string]string{all, some} {
		for name, content := range files {
			for _, planted := range []string{secret, "user_admin", base64.StdEncoding.EncodeToString([]byte("admin:word"))} {
				if at := strings.Index(content, planted); at >= 0 {
					t.Errorf("%s contains %q", name, content[max(at-80, 0):at+len(planted)])
				}
			}
		}
	}
}

func TestDiagnoseWritesTheArchiveToStdout(t *testing.T) {
	broker, _ := startNode(t)
	t.Chdir(t.TempDir())
	got := firn(t, "", "diagnose", "-o", "-", "-b", broker)
	if left, _ := os.ReadDir("."); got.status != 0 || len(left) > 0 || !strings.Contains(got.err, "cpu.pprof") {
		t.Fatalf("status %d, files %v, stderr %q", got.status, left, got.err)
	}
	if err := os.WriteFile("a.zip", []byte(got.out), 0o600); err != nil {
		t.Fatal(err)
	}
	requireInFiles(t, unzip(t, "a.zip"), map[string]string{"node-1/version.json": `"id": 1`})
}

func TestDiagnoseGetsNoProfilesFromAReadOnlyListener(t *testing.T) {
	broker, listener := startNode(t, "firn.http.listener=0.0.0.0:0")
	t.Chdir(t.TempDir())
	expect(t, cli.ExitPartial, "diagnose -o a.zip -b "+broker, "node-1/heap.pprof this listener is read-only")
	requireInFiles(t, unzip(t, "a.zip"), map[string]string{"node-1/settings.json": "log.dirs"})
	port := listener[strings.LastIndex(listener, ":"):]
	expect(t, cli.ExitPartial, "diagnose -o b.zip --http 127.0.0.1"+port, "node-1/settings.json", "use -b HOST:PORT")
}

func TestDiagnoseAndListsSayWhatADownBrokerLeavesUnknown(t *testing.T) {
	s, stops, _ := startThree(t, "controlled.shutdown.enable=true", "offsets.topic.num.partitions=1")
	port := netip.MustParseAddrPort(s.broker).Port()
	brokers := []string{s.broker, fmt.Sprint("127.0.0.1:", port+1), fmt.Sprint("127.0.0.1:", port+2)}
	t.Chdir(t.TempDir())
	b := " -b " + brokers[0]
	expect(t, 0, "topic create spread -p 3 -r 1"+b)
	expect(t, 0, "group seek readers spread --to start --execute"+b)
	if err := stops[2](); err != nil {
		t.Fatal(err)
	}
	starting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/healthz" && r.URL.Path != "/metrics" {
			w.Header().Set("Retry-After", "1")
			http.Error(w, `{"error":"waiting for metadata"}`, http.StatusServiceUnavailable)
		}
	}))
	defer starting.Close()
	expect(t, cli.ExitPartial, "diagnose -o a.zip -b "+brokers[2]+","+brokers[1]+" --node-http "+starting.URL,
		"node-3/ cannot reach a broker at "+brokers[2], "node-1/cpu.pprof optional")
	requireInFiles(t, unzip(t, "a.zip"), map[string]string{
		"summary.json": `"node-3/"`, "node-1/version.json": `"id": 1`, "node-2/version.json": `"id": 2`,
		"node-2/health.json": "partitions_offline", "node-2/settings.json": "1@127.0.0.1",
		"http-1/readiness.txt": "waiting for metadata",
	})
	expect(t, cli.ExitFailed, "diagnose -o none.zip -b "+brokers[2], "connection refused")
	if _, err := os.Stat("none.zip"); err == nil {
		t.Error("a failed command left an archive")
	}
	expect(t, cli.ExitPartial, "topic list --details"+b, "spread 3 1 off - 0 B - -", "unknown for 1 topic")
	expect(t, cli.ExitPartial, "group list --lag"+b, " unknown firn: the lag of 1 group is unknown", "offset of spread-")
}
