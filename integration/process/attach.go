//go:build integration

package process

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// AddReader creates a user with the policy of docs/guides/read-replicas.md, and returns its environment.
func (s *S3) AddReader() []string {
	s.t.Helper()
	const key, secret = "reader", "readersecret"
	must := func(err error) {
		s.t.Helper()
		if err != nil {
			s.t.Fatal(err)
		}
	}
	Command{Path: versitygw(s.t), Args: []string{
		"admin", "--access", s3AccessKey, "--secret", s3SecretKey, "--endpoint-url", s.Endpoint,
		"create-user", "--access", key, "--secret", secret, "--role", "user",
	}}.Output(s.t)
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", "guides", "read-replicas.md"))
	must(err)
	names := strings.NewReplacer("BUCKET", s.bucket, "PREFIX", s3Folder)
	_, block, _ := strings.Cut(names.Replace(string(page)), "```json")
	current, err := s.owner(s.t).GetBucketPolicy(s.t.Context(), s.bucket)
	must(err)
	var added, all policy
	must(json.NewDecoder(strings.NewReader(block)).Decode(&added))
	must(json.Unmarshal([]byte(current), &all))
	for _, part := range added.Statement {
		part.Principal = key
		all.Statement = append(all.Statement, part)
	}
	encoded, err := json.Marshal(all)
	must(err)
	must(s.owner(s.t).SetBucketPolicy(s.t.Context(), s.bucket, string(encoded)))
	return s3Environment(key, secret)
}

// ServeReadReplicas starts a cluster that attaches a bucket with the credentials in env.
func ServeReadReplicas(t testing.TB, count int, url string, env []string, set ...string) *Cluster {
	t.Helper()
	return serveClusterWith(t, count, env, append(set, "firn.attach="+url))
}

// NoSuchKey responds as if the object had been deleted.
func NoSuchKey() Fault { return Fault{status: http.StatusNotFound, code: "NoSuchKey"} }
