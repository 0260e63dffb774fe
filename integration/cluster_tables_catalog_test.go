//go:build integration

package integration

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/api/apitest"
)

// asEngine is expectResponse with an Authorization header and a form.
func (c *cluster) asEngine(id int, request, authorization, form string, want int, words string) []byte {
	c.t.Helper()
	from := c.network.Host(c.clientHost)
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return from.Dial(ctx, address) },
	}
	method, path, _ := strings.Cut(request, " ")
	r := try(http.NewRequestWithContext(c.context(), method, "http://"+host(id)+":9644"+path, strings.NewReader(form))).orFail(c.t)
	r.Header = http.Header{"Authorization": {authorization}, "Content-Type": {"application/x-www-form-urlencoded"}}
	response := try(transport.RoundTrip(r)).orFail(c.t)
	defer response.Body.Close()
	body := try(io.ReadAll(response.Body)).orFail(c.t)
	if response.StatusCode != want || !strings.Contains(string(body), words) {
		c.t.Fatalf("%s %s: %d %s, want %d and %q", request, form, response.StatusCode, body, want, words)
	}
	return body
}

func TestACatalogTokenWorksOnEveryNodeAndOnlyForTheCatalog(t *testing.T) {
	underACLs(t, func(c *cluster) {
		const (
			tokens, load = "POST /iceberg/v1/oauth/tokens", "GET /iceberg/v1/namespaces/web/tables/t"
			login        = "grant_type=client_credentials&client_id=alice&client_secret="
			exchange     = "grant_type=urn:ietf:params:oauth:grant-type:token-exchange"
		)
		c.settings = append(c.settings, "firn.http.security.listener=USERS")
		c.restart(1)
		c.asEngine(1, tokens, "", login+"wrong", 401, `"invalid_client"`)
		var issued struct {
			Token string `json:"access_token"`
		}
		must(t, json.Unmarshal(c.asEngine(1, tokens, "", login+"of-a-test", 200, "bearer"), &issued))
		bearer := "Bearer " + issued.Token
		c.restart(2)
		missing := c.asEngine(2, load, bearer, "", 404, "NoSuchTableException")
		c.createTopic("t", 1, map[string]string{"firn.export.table": "web.t", "firn.export.interval.ms": "1000"})
		c.batches("t", 0, 0, 20)
		c.awaitRows("web.t", 20)
		c.asEngine(2, load, bearer, "", 404, string(missing))
		c.changeACLs(apitest.CreateACLs("ALLOW alice DESCRIBE TOPIC t"))
		c.asEngine(2, load, bearer, "", 403, "ForbiddenException")
		c.changeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC t"))
		c.asEngine(2, load, bearer, "", 200, "metadata-location")
		c.asEngine(2, load, "", "", 401, "NotAuthorizedException")
		c.asEngine(2, "GET /api/v1/topics/t", bearer, "", 401, "authentication failed")
		c.asEngine(2, tokens, bearer, exchange, 400, "unsupported_grant_type")
		c.asEngine(2, tokens, "Basic YWxpY2U6b2YtYS10ZXN0", exchange, 200, "access_token")
	})
}

func TestATableWithMisfitsStaysIncompleteUntilTheyAreAccepted(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1)
		c.createTopic("t", 1, map[string]string{"firn.export.table": "web.t", "firn.export.interval.ms": "1000", "firn.export.schema": "infer"})
		produce := func(value string) {
			must(t, c.client().ProduceSync(c.context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
			c.sleep(15 * time.Second)
		}
		produce(`{"price":10}`)
		c.awaitTable(1, "t", "current", "")
		produce(`{"price":"n/a"}`)
		c.restart(1)
		produce(`{"price":11}`)
		c.awaitTable(1, "t", "incomplete", "wrong results")
		c.expectResponse(1, "GET /api/v1/topics/t/table", 200, `"misfits":1`, `price\": 1 value did not fit`, "firn.export.types=", "firn.export.max.misfits=1")
		c.expectResponse(1, "GET /api/v1/health", 200, "tables_misfits")
		c.configure(1, "t", "firn.export.max.misfits=1")
		produce(`{"price":12}`)
		c.awaitTable(1, "t", "current", "")
		c.expectResponse(1, "GET /metrics", 200, `firn_export_misfits{topic="t"} 1`)
		if health := c.expectResponse(1, "GET /api/v1/health", 200); strings.Contains(health, "tables_misfits") {
			t.Error(health)
		}
		produce(`{"price":"n/a"}`)
		c.awaitTable(1, "t", "incomplete", "")
	})
}

func TestATableWithASecondColumnIsIncompleteUntilThatIsChosen(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1)
		c.createTopic("t", 1, map[string]string{
			"firn.export.table": "web.t", "firn.export.interval.ms": "1000", "firn.export.schema": "infer", "firn.export.rewrite.max.bytes": "1",
		})
		for _, value := range []string{`{"price":10}`, `{"price":9.99}`} {
			must(t, c.client().ProduceSync(c.context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
			c.sleep(15 * time.Second)
		}
		c.restart(1)
		c.sleep(15 * time.Second)
		c.awaitTable(1, "t", "incomplete", "wrong results")
		c.expectResponse(1, "GET /api/v1/topics/t/table", 200, "price, price_2", "firn.export.type.changes=add")
		c.expectResponse(1, "GET /api/v1/health", 200, "tables_misfits")
		c.expectResponse(1, "GET /metrics", 200, `firn_export_misfits{topic="t"} 1`)
		c.configure(1, "t", "firn.export.type.changes=add")
		c.awaitTable(1, "t", "current", "")
	})
}
