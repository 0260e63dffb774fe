//go:build integration

package simulation

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
)

func (s *simulation) dial(ctx context.Context, _, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // like the client's own dialer
	defer cancel()
	return s.network.Host(clientHost).Dial(ctx, s.wires.resolve(address))
}

// client returns a client that gives up on a silent broker about as soon as the cluster does. The caller closes it.
func (a *actor) client(options ...kgo.Opt) *kgo.Client {
	var seeds []string
	for _, n := range a.brokers() {
		seeds = append(seeds, n.address())
	}
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.Dialer(a.dial), kgo.WithLogger(clientLog{a.trace, a.path}),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.WithDecompressor(machine.Decompressor()), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RequestTimeoutOverhead(a.session),
		kgo.AlwaysRetryEOF(), // otherwise a broker that is killed before its first response seems to require SASL
	}, options...)...)
	a.must("create a client", err)
	return client
}

// admin returns an admin client. The caller closes it.
func (a *actor) admin(options ...kgo.Opt) *kadm.Client { return kadm.NewClient(a.client(options...)) }

// identify has a producer fetch its id before it has records. Otherwise it holds a mutex while it waits for the id, and
// without the overlay time stops as soon as records for a second broker wait for that mutex.
func identify(client *kgo.Client) error {
	ctx, cancel := request()
	defer cancel()
	_, _, err := client.ProducerID(ctx)
	return err
}

// call sends a request to a node's HTTP API, and decodes a successful response into result unless that is nil.
func (s *simulation) call(n *node, method, path, body string, result any) error {
	ctx, cancel := request()
	defer cancel()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: s.dial}}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+n.host()+":9644"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if s.has("access-rules") {
		req.SetBasicAuth(operatorName, operatorPassword)
	}
	response, err := client.Do(req)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	document, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case response.StatusCode >= http.StatusMultipleChoices:
		return fmt.Errorf("%s %s on %v: status %d: %s", method, path, n, response.StatusCode, document)
	case result == nil:
		return nil
	}
	return json.Unmarshal(document, result)
}
