package messages

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/search"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

func TestASchemaNeedsReadOnATopicOfItsSubjects(t *testing.T) {
	subjects := []string{1: "own-value", 2: "own-com.example.F", 3: "com.example.F", 4: "pay-value", 5: "own-pay-value"}
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var id int
		if _, err := fmt.Sscanf(r.URL.Path, "/schemas/ids/%d/versions", &id); err == nil {
			fmt.Fprintf(w, `[{"subject":"other-key","version":1},{"subject":%q,"version":1}]`, subjects[id])
			return
		}
		fmt.Fprintf(w, `{"schema":%q}`, `{"type":"record","name":"F","fields":[{"name":"salary","type":"int"}]}`)
	}))
	defer registry.Close()
	img := image.Empty()
	for _, topic := range []string{"own", "com.example.F"} {
		img = img.WithACL(access.ACL{
			Principal: "User:alice", Operation: access.Read, Resource: acl.Topic(topic), Host: "*",
			Pattern: access.Literal, Permission: access.Allow,
		})
	}
	policy := acl.Policy{Enabled: true, SuperUsers: []string{"User:root"}}
	rules := call.Rules{Authorizer: acl.NewAuthorizer(policy, func() *image.Image { return img }, nil)}
	s := &service{Options: Options{Registry: schema.New(schema.NewClient(network.TCP(), schema.Config{URLs: []string{registry.URL}}, schema.Access{}))}}
	q, err := parseQuery("value=salary", 1, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for user, lastVisible := range map[string]byte{"User:root": 5, "User:alice": 3} {
		c := call.NewCaller(call.Caller{}.Who, rules, "", nil)
		c.Who.Principal = user
		r := &reading{query: q, search: &search.Search{}, viewer: s.viewer(c, &image.Topic{Name: "own"}, "", rowBytes)}
		r.topic = &image.Topic{Name: "own"}
		if err := r.compile(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		for id := byte(1); id <= 5; id++ {
			value, visible := []byte{0, 0, 0, 0, id, 42}, id <= lastVisible
			shown := fmt.Sprint(r.viewer.content(t.Context(), value))
			if strings.Contains(shown, "salary") != visible || r.matcher()(&kgo.Record{Value: value}) != visible {
				t.Errorf("%s, subject %s: %s", user, subjects[id], shown)
			}
		}
	}
}
