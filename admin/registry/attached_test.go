package registry

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// withSource attaches a cluster that has reserved the schema ids up to 3.
func withSource(img *image.Image, id byte, prefix string) *image.Image {
	a := &image.Attachment{Cluster: kafka.UUID{id}, Prefix: prefix}
	return img.WithAttachment(a).
		WithTopic(&image.Topic{ID: kafka.UUID{id, 1}, Name: prefix + "orders", Source: a.Cluster}).
		WithTopic(&image.Topic{
			ID: kafka.UUID{id, 2}, Name: a.SchemasTopic(), Source: a.Cluster, Configs: map[string]string{settings.RegistryLastID: "3"},
		})
}

// storesOf has another schema under id 1 in each registry.
func storesOf(t *testing.T, img *image.Image) *Stores {
	return &Stores{Image: func() *image.Image { return img }, Of: func(id kafka.UUID) Store {
		text := []string{`"string"`, `"long"`, `"bytes"`}[id[0]]
		return play(t, []step{{"POST /subjects/orders-value/versions", body(text), 200, `"id":1,`}}).store
	}}
}

func TestEachRequestGetsTheSchemasOfOneCluster(t *testing.T) {
	one := withSource(image.Empty(), 1, "eu.")
	two, own := withSource(one, 2, "us."), one.WithTopic(&image.Topic{ID: kafka.UUID{9}, Name: settings.RegistryTopic})
	second := "/attached/" + kafka.UUID{2}.Hex()
	for i, c := range []struct {
		img               *image.Image
		path, topic, want string
	}{
		{one, "/schemas/ids/1", "", "long"},
		{one, "/mode", "", "READONLY"},
		{own, "/mode", "", "READWRITE"},
		{own, "/schemas/ids/1", "", "string"},
		{own, "/schemas/ids/1", "eu.orders", "long"},
		{two, "/schemas/ids/1", "orders", "string"},
		{two, "/schemas/ids/1", "us.orders", "bytes"},
		{two, second + "/schemas/ids/1", "eu.orders", "bytes"},
		{two, second, "", "{}"},
		{one, second + "/schemas/ids/1", "", "is not attached"},
	} {
		request, response := httptest.NewRequest(http.MethodGet, c.path, nil), httptest.NewRecorder()
		request.Header.Set(schema.TopicHeader, c.topic)
		New(nil, nil).WithAttached(storesOf(t, c.img)).Serve(response, request, nil)
		if !strings.Contains(response.Body.String(), c.want) {
			t.Errorf("case %d: got %s, want %s", i, response.Body, c.want)
		}
	}
	if got := storesOf(t, two).reader(kafka.UUID{2}, nil).topicOf("orders-value").Name; got != "us.orders" {
		t.Errorf("the subject has the ACLs of %s", got)
	}
}

// Read replica and new schema: an id that the source's checkpoint has reserved, and that is not uploaded yet, gets a
// retriable error.
func TestASchemaThatTheSourceHasNotUploadedYetIsUnavailable(t *testing.T) {
	schemas := storesOf(t, withSource(image.Empty(), 1, "")).Source(kafka.UUID{1}, "orders", "")
	for id, want := range map[int32]error{1: nil, 2: schema.ErrUnavailable, 3: schema.ErrUnavailable, 4: schema.ErrNotFound} {
		if _, err := schemas.Schema(t.Context(), schema.ID{Number: id}); !errors.Is(err, want) {
			t.Errorf("id %d: got %v, want %v", id, err, want)
		}
	}
	if ids, err := schemas.(source).IDs(t.Context()); err == nil {
		t.Errorf("the incomplete list %v is returned", ids)
	}
}

func TestALinkedRegistryIsReadOnlyUntilItIsPromoted(t *testing.T) {
	for state, want := range map[image.LinkState][3]string{
		image.LinkCopying: {"READONLY", "string", "retry later"}, image.LinkOpen: {"READWRITE", "string", "40403"},
	} {
		img := image.Empty().WithTopic(&image.Topic{ID: kafka.UUID{9}, Name: settings.RegistryTopic, Link: &image.TopicLink{State: state}})
		for i, path := range []string{"/mode", "/schemas/ids/1", "/schemas/ids/2"} {
			response := httptest.NewRecorder()
			New(nil, nil).WithAttached(storesOf(t, img)).Serve(response, httptest.NewRequest(http.MethodGet, path, nil), nil)
			if !strings.Contains(response.Body.String(), want[i]) {
				t.Errorf("state %d, %s: got %s, want %s", state, path, response.Body, want[i])
			}
		}
	}
}
