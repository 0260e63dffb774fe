//go:build integration

package readreplica

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/tiering/attach"
)

func TestAReplicaAppliesItsOwnACLsToThePrefixedName(t *testing.T) {
	run(t, func(w *world) {
		secured := []string{"authorizer.class.name=" + settings.StandardAuthorizer, "allow.everyone.if.no.acl.found=true"}
		reserve := func(h *host, topic string) {
			response, err := h.Client().Request(w.Ctx(), apitest.CreateACLs("ALLOW alice READ TOPIC "+topic))
			w.Must(err)
			w.Equal("errors", apitest.Errors(response), "[]")
			settle()
		}
		w.source.Stop()
		w.source.Settings = append(w.source.Settings, secured...)
		w.source.start()
		w.orders("a")
		reserve(w.source, "orders")
		r := w.replica(append(secured, "firn.attach=")...)
		_, err := r.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL, Prefix: "eu."})
		w.Must(err)
		reserve(r, "orders")
		w.Equal("records", r.Read("eu.orders"), "0:a")
		reserve(r, "eu.orders")
		w.Equal("error", r.Fetch("eu.orders", 0, 0).ErrorCode, kerr.TopicAuthorizationFailed.Code)
	})
}

func TestAStoredAttachmentWhoseEndpointIsNotAllowedNamesTheSetting(t *testing.T) {
	run(t, func(w *world) {
		const endpoint = "http://127.0.0.1:1" // never dialled: the world supplies the bucket
		w.orders("a")
		r := w.replica("firn.attach=", "firn.attach.allowed.endpoints="+endpoint)
		_, err := r.attachments().Attach(w.Ctx(), attach.Request{URL: sourceURL + "?endpoint=" + endpoint})
		w.Must(err)
		restart := func(allowed string) {
			r.Stop()
			r.Settings = append(r.Settings, "firn.attach.allowed.endpoints="+allowed)
			r.start()
			time.Sleep(5 * time.Minute)
		}
		restart("")
		_, health := r.HTTP("GET", "/api/v1/health", "")
		for _, words := range []string{"attachment_failing", endpoint, "add it to firn.attach.allowed.endpoints"} {
			if !strings.Contains(health, words) {
				t.Errorf("%q is missing in %s", words, health)
			}
		}
		restart(endpoint)
		w.Equal("records", r.Read("orders"), "0:a")
	})
}
