package routes

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// failingBrokers fail every RPC, and count those that they get.
type failingBrokers struct {
	rpc.Brokers
	asked int
}

func (o *failingBrokers) CallEach(_ context.Context, _ byte, questions map[kafka.BrokerID][]byte) (answers []rpc.Result[[]byte]) {
	for broker := range questions {
		o.asked++
		answers = append(answers, rpc.Result[[]byte]{Broker: broker, Err: rpc.ErrUnsupported})
	}
	return answers
}

func TestTenThousandTopicsComeInPages(t *testing.T) {
	img := image.Empty().WithBroker(&image.Broker{ID: 1}).WithBroker(&image.Broker{ID: 2})
	for i := range 10_000 {
		img = img.WithTopic(&image.Topic{
			ID: kafka.UUID{1, byte(i), byte(i >> 8)}, Name: fmt.Sprintf("Topic-%04d", i),
			Partitions: []*image.Partition{{Leader: 1, Tier: &image.TierState{Bytes: int64(i % 5000)}}},
		})
	}
	brokers := &failingBrokers{}
	api := &Topics{
		Cluster: survey.Cluster{Image: func() *image.Image { return img }, Brokers: brokers},
		Layers:  func(*image.Image) settings.BrokerLayers { return settings.BrokerLayers{} },
	}
	list := func(query string) (view.Topics, error) {
		return api.list(httptest.NewRequest(http.MethodGet, "/?"+query, nil), call.NewCaller(audit.Who{}, call.Rules{}, "", nil))
	}
	for query, want := range map[string]string{
		"":                               "{1 50 10000}: 50, Topic-0000 to Topic-0049",
		"page=2&order=desc":              "{2 50 10000}: 50, Topic-9949 to Topic-9900",
		"page=9223372036854775807":       "{200 50 10000}: 50, Topic-9950 to Topic-9999",
		"sort=remote_bytes&size=3":       "{1 3 10000}: 3, Topic-4999 to Topic-4998",
		"search=TOPIC-12&size=7&page=15": "{15 7 100}: 2, Topic-1298 to Topic-1299",
	} {
		brokers.asked = 0
		got, err := list(query)
		if err != nil {
			t.Fatal(err)
		}
		rows := got.Topics
		if text := fmt.Sprintf("%v: %d, %s to %s", got.Page, len(rows), rows[0].Name, rows[len(rows)-1].Name); text != want {
			t.Errorf("%q: %s, want %s", query, text, want)
		}
		if !slices.Equal(got.Silent, []int32{1, 2}) || brokers.asked != 2 {
			t.Errorf("%q: silent %v after %d questions", query, got.Silent, brokers.asked)
		}
	}
	if got, err := list("search=none"); err != nil || got.Topics == nil || got.Page != (view.Page{Number: 1, Size: 50}) {
		t.Errorf("nothing found: %+v, %v", got, err)
	}
	for _, wrong := range []string{"page=0", "page=x", "size=1001", "sort=age", "order=up", "internal=1"} {
		if _, err := list(wrong); call.StatusOf(err) != http.StatusBadRequest {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}
