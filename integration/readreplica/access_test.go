//go:build integration

package readreplica

import (
	"testing"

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
