//go:build integration

package httpapi

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

func TestSearchesAndDownloadsTakeExpressionsAndFields(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("orders", 1, nil)
		client := c.Client(kgo.DefaultProduceTopic("orders"), kgo.DisableIdempotentWrite())
		for _, value := range []string{`{"n":5,"s":"=1"}`, `{"n":-200,"s":"=2"}`, `{"n":null}`, `{"n":"7"}`, `text`} {
			c.Must(client.ProduceSync(c.Ctx(), kgo.StringRecord(value)).FirstErr())
		}
		found, last := messages(c, "orders?start=oldest&fields=s,n,record.key&where="+url.QueryEscape("n < 0"))
		if len(found) != 1 || fmt.Sprint(found[0].Fields) != fmt.Sprint([]view.Content{
			{Format: "text", Text: "=2", Bytes: 2}, {Format: "json", Text: "-200", Bytes: 4}, {Format: "missing"},
		}) || !strings.Contains(last.Command, "--where='n < 0'") {
			t.Errorf("found %+v, %s", found, last.Command)
		}
		if w := last.Where; w.Records != 5 || w.Missing != 1 || w.TypeErrors != 1 || w.Undecodable != 1 || len(w.Problems) != 2 {
			t.Errorf("the summary is %+v", w)
		}
		if _, last = messages(c, "orders?where=N>1"); !strings.Contains(last.Where.Problems[0], "did you mean n?") {
			t.Errorf("the summary is %+v", last.Where)
		}

		const ten = "[0,1,2,3,4,5,6,7,8,9].all(a,"
		first := "where=" + url.QueryEscape("record.offset < 2")
		for _, call := range []struct {
			path   string
			status int
			want   string
		}{
			{"/download?as=csv&fields=n,s&" + first, http.StatusOK, "n,s\n5,\"'=1\"\n-200,\"'=2\"\n"},
			{"/download?as=raw_csv&fields=s&" + first, http.StatusOK, "s\n\"=1\"\n"},
			{"/download?as=csv", http.StatusOK, "topic,partition,offset,timestamp,key,value\norders,0,0,"},
			{"/download?fields=n&" + first, http.StatusOK, `{"n":5}` + "\n"},
			{"/download?where=n>9", http.StatusBadRequest, "offset 3"},
			{"/download?where=" + url.QueryEscape("record.offset < 2 && typo"), http.StatusBadRequest, "no record has"},
			{"?where=n=1", http.StatusBadRequest, `column 2: use == to compare\nn=1\n ^`},
			{"?where=" + strings.Repeat("n", 1025), http.StatusBadRequest, "1024 bytes"},
			{"?fields=n" + strings.Repeat(",n", 32), http.StatusBadRequest, "32 fields"},
			{"?where=" + strings.Repeat(ten, 9) + "a>=-record.offset" + strings.Repeat(")", 9), http.StatusOK, "exceeds a broker's limit"},
		} {
			if status, body := c.Get(1, view.PathMessages+"/orders"+call.path); status != call.status || !strings.Contains(body, call.want) {
				t.Errorf("%.80s: %d %s", call.path, status, body)
			}
		}
	})
}
