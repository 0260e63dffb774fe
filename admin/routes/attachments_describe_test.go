package routes

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/attach"
)

type unreachable struct{}

func (unreachable) Image() *image.Image {
	return image.Empty().WithAttachment(&image.Attachment{Cluster: kafka.UUID{1}, CheckpointAt: 7000})
}

func (unreachable) Ask(ctx context.Context, _ rpc.Kind, _ []byte) ([]byte, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestAttachmentsAreDescribedWithoutTheController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := &Attachments{Client: attach.Client{Controller: unreachable{}}, Pending: func() []attach.Status {
			return []attach.Status{{URL: "s3://a", Error: "denied"}, {URL: "s3://b", Error: "denied"}}
		}}
		got := api.Describe(t.Context(), nil)
		if len(got) != 3 || got[0].State != view.AttachmentUnknown || got[0].CheckpointAt != 7000 || got[1].State != view.AttachmentFailing {
			t.Errorf("got %+v", got)
		}
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(api.Collector())
		if families, err := registry.Gather(); len(families) != 4 || err != nil {
			t.Errorf("got %v, %v", families, err)
		}
	})
}

func TestSkippedTopicsAreNamedOnlyToCallersWhoMaySeeThem(t *testing.T) {
	api := &Attachments{Client: attach.Client{Controller: unreachable{}}}
	status := attach.Status{Prefix: "eu.", Skipped: []attach.Skipped{{Topic: "secret"}, {Topic: "orders"}}}
	got := api.describe(status, func(topic string) bool { return topic == "eu.orders" }).Skipped
	if len(got) != 1 || got[0].Topic != "eu.orders" {
		t.Errorf("got %+v", got)
	}
}
