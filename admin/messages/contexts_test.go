package messages

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/metastore/image"
)

func TestANamedRegistrySelectsTheContextOfEachTopic(t *testing.T) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"schema":%q}`, `{"type":"enum","name":"E","symbols":["of_`+r.Header.Get(schema.TopicHeader)+`"]}`)
	}))
	defer registry.Close()
	client := schema.NewClient(network.TCP(), schema.Config{URLs: []string{registry.URL}}, schema.Access{})
	s := &service{Options: Options{Registry: schema.New(client)}}
	rules := call.Rules{Authorizer: acl.NewAuthorizer(acl.Policy{}, image.Empty, nil)}
	for _, topic := range []string{"orders", "refunds"} {
		v := s.viewer(call.NewCaller(call.Caller{}.Who, rules, "", nil), &image.Topic{Name: topic}, "", rowBytes)
		got, err := v.registry.Decode(t.Context(), schema.Frame{ID: schema.ID{Number: 1}, Payload: []byte{0}})
		if string(got.JSON) != `"of_`+topic+`"` {
			t.Errorf("%s: got %s, %v", topic, got.JSON, err)
		}
	}
}
