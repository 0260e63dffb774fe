//go:build integration

package process

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ignoreEncryption passes requests to a server without their headers for encryption, which versitygw rejects.
func ignoreEncryption(t *testing.T, s3 *S3) http.Handler {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s3.address})
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	user := aws.Credentials{AccessKeyID: s3UserKey, SecretAccessKey: s3UserSecret}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		maps.DeleteFunc(r.Header, func(name string, _ []string) bool { return strings.Contains(name, "-Side-Encryption") })
		err := signer.SignHTTP(r.Context(), user, r, r.Header.Get("X-Amz-Content-Sha256"), "s3", "us-east-1", time.Now())
		if err != nil {
			t.Error(err)
		}
		proxy.ServeHTTP(w, r)
	})
}

func TestAStoreThatDoesNotEncryptIsRefused(t *testing.T) {
	s3 := ServeS3(t, testBucket)
	setS3Environment(t, s3)
	server := httptest.NewServer(ignoreEncryption(t, s3))
	defer server.Close()
	store := strings.Replace(s3.URL(testBucket, "firn"), s3.Endpoint, server.URL, 1)
	_, err := openBucket(t, store+"&sse=s3", io.Discard)
	if !strings.Contains(fmt.Sprint(err), "its encryption is none") {
		t.Error(err)
	}
}

// TestEachUserOfTheBucketBringsTheKeyOfSSEC has history written, read, exported, copied and restored where no object is
// to be had without the key, and then looks for the key in all that firn has said and stored.
func TestEachUserOfTheBucketBringsTheKeyOfSSEC(t *testing.T) {
	s3, raw := ServeS3(t, testBucket), make([]byte, 32)
	rand.Read(raw)
	key := base64.StdEncoding.EncodeToString(raw)
	endpoint, env := demandKey(t, s3, key)
	store := fmt.Sprintf("s3://%s/firn/first?endpoint=%s&sse=c", testBucket, endpoint)
	copied := strings.Replace(store, "first", "second", 1)
	var said strings.Builder
	firn := func(args ...string) string {
		t.Helper()
		result := Command{Path: Firn(t), Env: env, Args: args}.Run(t)
		if result.Status != 0 {
			t.Fatalf("%q ended with status %d: %s", args, result.Status, result.Stderr)
		}
		said.WriteString(result.Stdout + result.Stderr)
		return result.Stdout
	}

	node := Serve(t, Options{Env: env, Set: []string{
		"firn.object.store=" + store, "log.retention.check.interval.ms=200", "remote.log.manager.task.interval.ms=200",
		quickBackup,
	}})
	node.CreateTopic("events", 1, "internal.segment.bytes=1000", "remote.storage.enable=true", "local.retention.ms=1")
	client, value := node.Client(kgo.ProducerBatchCompression(kgo.NoCompression())), strings.Repeat("history ", 100)
	for range 3 {
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "events", Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	sunk(t, node, "events")
	read := func(from ...string) {
		t.Helper()
		if got := firn(append([]string{"consume", "events", "-o", ":1"}, from...)...); !strings.Contains(got, value) {
			t.Errorf("with %q: %q", from, got)
		}
	}
	read("-b", node.Kafka)
	read("-b", node.Kafka, "--http", node.HTTP, "--from-bucket")
	firn("log", "verify", store)
	firn("export", "events", "-b", node.Kafka, "--http", node.HTTP, "--from-bucket", "--scratch", t.TempDir(),
		"--to", strings.Replace(store, "first", "table", 1))
	_, metrics := node.Get("/metrics")
	node.Stop()
	firn("tier", "copy", "--data-dir", node.Dir, "--set", "firn.object.store="+store, "--to", copied)
	read("--no-broker", "--from-bucket", copied)
	dir := t.TempDir()
	firn("restore", "--data-dir", dir, "--store", copied)
	restored := Serve(t, Options{Dir: dir, Env: env, Set: []string{"firn.object.store=" + copied}})
	read("-b", restored.Kafka)
	restored.Stop()

	if strings.Contains(said.String()+metrics+node.Log()+restored.Log(), key) {
		t.Error("firn has shown the key")
	}
	for _, folder := range []string{node.Dir, dir, s3.Dir} {
		err := filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			data, err := os.ReadFile(path)
			if bytes.Contains(data, raw) || bytes.Contains(data, []byte(key)) {
				t.Errorf("%s has the key", path)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
}

// demandKey puts before a server what it lacks for SSE-C: TLS, and that objects are read and written only with the key.
// It returns where that is, and what a program needs to use it.
func demandKey(t *testing.T, s3 *S3, key string) (endpoint string, env []string) {
	t.Helper()
	const header = "X-Amz-Server-Side-Encryption-Customer-"
	proxy := ignoreEncryption(t, s3)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/firn/") && r.Method != http.MethodDelete && r.Header.Get(header+"Key") != key {
			t.Errorf("%s %s without the key", r.Method, r.URL)
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		w.Header().Set(header+"Algorithm", "AES256")
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	env = s3.Environment()
	for variable, content := range map[string][]byte{
		"FIRN_SSE_C_KEY_FILE": []byte(key + "\n"),
		"AWS_CA_BUNDLE":       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
	} {
		name := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
		env = append(env, variable+"="+name)
	}
	return server.URL, env
}
