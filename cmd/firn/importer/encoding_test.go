//go:build integration

package importer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/textfile"
)

// The positions were recorded from release 0.7, which had committed 4,096 rows. It needed --encoding only for Latin-1.
func TestARecordedImportContinuesAtTheSameRowInEachEncoding(t *testing.T) {
	const metadata = `{"version":2,"records":4096,"rejected":0,"rejected_bytes":0,"done":false,"marked":4096,` +
		`"owner":"firn-import-c83662f92df3-01ba4719c80b-run-c463011952e8a7d7","layout":"plain","files":%q,` +
		`"marks":[[0,0,4096,0]]}`
	rows, values := "n,city,at\n", make([]string, 5000)
	for i := range values {
		at := "2020-01-01"
		if i == len(values)-1 {
			at = "1900-01-01" // it stopped the recorded run
		}
		rows += fmt.Sprintf("%d,Zürich,%s\n", i+1, at)
		values[i] = fmt.Sprintf(`{"n":%d,"city":"Zürich","at":%q}`, i+1, at)
	}
	s := newSite(t)
	for _, c := range []struct{ name, encoding, mark, flag, files string }{
		{"utf8", "utf-8", "", "", "EPBNe4tivAYJxGMBGVK8pyrzgCABFuTtzA"},
		{"utf8mark", "utf-8", "\ufeff", "", "EJtACEK78M4Bjr7el5C8pyrzgCABFuTtzA"},
		{"utf16mark", "utf-16le", "\ufeff", "", "EIcy0Xyom/CTwm3VjUe8pyrzgCABFuTtzA"},
		{"utf16", "utf-16be", "", " --encoding utf-16be", "EMFL8WsNAUYKNMcLl6i8pyrzgCABFuTtzA"},
		{"latin1", "latin1", "", " --encoding latin1", "ENf2WK1v4199BYoC/gm8pyrzgCABFuTtzA"},
	} {
		encoding, err := textfile.Encoding(c.encoding)
		s.must(err)
		// The same file is found by its bytes, and one with another empty line by the checksum of its decoded rows.
		for topic, end := range map[string]string{c.name: "", c.name + "-changed": "\n"} {
			content, err := encoding.NewEncoder().String(c.mark + rows + end)
			s.must(err)
			save(t, topic, content)
			s.begunWithPage(topic, values[:4096], fmt.Sprintf(metadata, c.files))
			line := "import " + topic + " " + topic
			if c.flag != "" {
				s.firn(line, 1, "--encoding")
			}
			s.firn(line+c.flag, 0, "resuming after line 4097", "imported 904 records")
			s.has(topic, "%v", strings.Join(values, "\n")+"\n")
		}
	}
}

// begunWithPage creates a topic with some records, and with metadata as the first page of its imports.
func (s *site) begunWithPage(topic string, values []string, metadata string) {
	s.firn("topic create "+topic+" -p 1", 0)
	var sent []*kgo.Record
	for _, value := range values {
		sent = append(sent, &kgo.Record{Topic: topic, Value: []byte(value)})
	}
	s.must(s.connect().ProduceSync(s.Context(), sent...).FirstErr())
	topics, err := s.admin.ListTopics(s.Context(), topic)
	s.must(err)
	j := &job{request: new(request), topic: target{name: topic, id: topics[topic].ID}}
	at := kadm.Offset{Topic: topic, At: int64(len(values)), LeaderEpoch: -1, Metadata: metadata}
	s.must(s.admin.CommitAllOffsets(s.Context(), pageGroup(j.scope(), 0), kadm.Offsets{topic: {0: at}}))
}
