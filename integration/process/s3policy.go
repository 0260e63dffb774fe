//go:build integration

package process

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// The credentials of a user of the S3 server who may only do what a policy says.
const (
	s3UserKey    = "somebody"
	s3UserSecret = "somebodysecret"
)

// s3Folder is the only folder in which that user may do anything.
const s3Folder = "firn"

// policy is a policy as IAM has it. Principal is what a policy of a bucket has besides.
type policy struct {
	Version   string
	Statement []statement
}

type statement struct {
	Effect    string
	Principal string
	Action    []string
	Resource  string
}

// policiesOfThePage reads the JSON blocks of docs/guides/object-stores.md.
func policiesOfThePage(t testing.TB, bucket string) (policies []policy) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", "guides", "object-stores.md"))
	if err != nil {
		t.Fatal(err)
	}
	names := strings.NewReplacer("BUCKET", bucket, "PREFIX", s3Folder)
	for _, block := range regexp.MustCompile("(?s)```json\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		var found policy
		if err := json.Unmarshal([]byte(names.Replace(block[1])), &found); err != nil {
			t.Fatal(err)
		}
		policies = append(policies, found)
	}
	return policies
}

// addUser makes the user, with the rights that the docs give a node.
func (s *S3) addUser() {
	s.t.Helper()
	Command{Path: versitygw(s.t), Args: []string{
		"admin", "--access", s3AccessKey, "--secret", s3SecretKey, "--endpoint-url", s.Endpoint,
		"create-user", "--access", s3UserKey, "--secret", s3UserSecret, "--role", "user",
	}}.Output(s.t)
	s.allow(s.t, policiesOfThePage(s.t, s.bucket)[0], "")
}

// owner is a client that may do everything.
func (s *S3) owner(t testing.TB) *minio.Core {
	t.Helper()
	client, err := minio.NewCore(s.address, &minio.Options{
		Creds: credentials.NewStaticV4(s3AccessKey, s3SecretKey, ""), Transport: &http.Transport{DisableKeepAlives: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// allow gives the user the rights that a policy lists, but for one action, and no others.
func (s *S3) allow(t testing.TB, rights policy, without string) {
	t.Helper()
	own := policy{Version: rights.Version}
	for _, part := range rights.Statement {
		part.Principal = s3UserKey
		part.Action = slices.DeleteFunc(slices.Clone(part.Action), func(action string) bool { return action == without })
		own.Statement = append(own.Statement, part)
	}
	encoded, err := json.Marshal(own)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.owner(t).SetBucketPolicy(t.Context(), s.bucket, string(encoded)); err != nil {
		t.Fatal(err)
	}
}
