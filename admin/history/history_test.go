package history

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/verify"
)

type savedProgress verify.Progress

func (p *savedProgress) Get([]byte) ([]byte, error) { return json.Marshal(p) }
func (*savedProgress) Set(_, _ []byte) error        { return nil }

type emptyCluster struct{ survey.Metadata }

func (emptyCluster) Image() *image.Image { return image.Empty() }

type noBrokers struct{ rpc.Brokers }

func (noBrokers) CallAll(context.Context, rpc.Kind, []byte) []rpc.Result[[]byte] { return nil }

func TestHistoryCallsNoTopicIntactThatMayHaveUnlistedFindings(t *testing.T) {
	for _, c := range []struct {
		listed            string // the topic of the only listed finding
		found, verifiedAt int64
	}{{"other", 1, 20}, {"other", 2, 0}, {"cold", 2, 20}} {
		meta := &storedPins{}
		verifier := verify.New(verify.Options{Store: &savedProgress{
			Objects: 5, StartedAt: 10, EndedAt: 20, Found: map[verify.Kind]int64{verify.Missing: c.found},
			Findings: []verify.Finding{{Kind: verify.Missing, Topic: c.listed}},
		}})
		api := &API{
			Manifests: manifest.New(manifest.Options{Source: meta, CacheBytes: 1 << 20}), Pins: &Pins{Metadata: meta},
			Tier: &Tier{Verifier: verifier, Nodes: &survey.Nodes{Brokers: noBrokers{}, Metadata: emptyCluster{}}},
		}
		topic, _ := meta.Image().Topic("cold")
		cold := &row{HistoryRow: view.HistoryRow{Name: topic.Name}, topic: topic}
		if _, err := api.complete(t.Context(), []*row{cold}, &survey.Logs{}); err != nil || cold.VerifiedAt != c.verifiedAt {
			t.Errorf("%+v: verified at %d, %v", c, cold.VerifiedAt, err)
		}
	}
}
