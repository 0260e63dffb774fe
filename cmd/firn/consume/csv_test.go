package consume

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestCSVQuotesFieldsAndTellsNullFromEmpty(t *testing.T) {
	output, got := newCSVOutput(), []byte{}
	for _, record := range []*kgo.Record{
		{Topic: "t", Partition: 1, Offset: 7, Timestamp: time.UnixMilli(1500), Key: []byte(`"`), Value: []byte("{\"a\":1,\n\"é\"")},
		{Topic: "t", Timestamp: time.UnixMilli(-1), Value: []byte{}},
	} {
		got, _ = output(got, nil, record)
	}
	const want = `topic,partition,offset,timestamp,key,value
t,1,7,1970-01-01T00:00:01.500Z,"""","{""a"":1,
""é"""
t,0,0,,,""
`
	if string(got) != want {
		t.Errorf("got\n%s", got)
	}
}
