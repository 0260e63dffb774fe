package term_test

import (
	"bytes"
	"fmt"
	"runtime/metrics"
	"testing"

	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/format"
)

func heapBytes() int64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64())
}

// FuzzReader reads a value of up to 256 KiB whose middle part repeats, as in a batch that compresses well. The heap
// includes garbage, which the collector lets grow to the size of what is in use.
func FuzzReader(f *testing.F) {
	const mostBytes, mostHeap = 256 << 10, 64 << 20
	const envelope = `{"schema":{"type":"struct","fields":[{"field":"v","type":"array","items":{"type":"bytes",` +
		`"name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"16000"}}}]},"payload":{"v":[`
	for _, seed := range [][3]string{
		{`{"v":[`, "1e399,", "1]}"}, {"{", `"v":1,`, `"v":2}`}, {`{"v":{`, `"a":"{\"v\":\"Kg==\"}",`, `"b":1}}`},
		{envelope, `"AQ==",`, "1]}}"}, {"\x00\x00\x00\x00\x01\x80\x80\x08", "\x02a", "\x00"},
		{"\x00\x00\x00\x00\x02\x00", "\x08\x01", ""},
		{`{"payload":[`, `[1,2],`, `[3,4]],"schema":{"type":"map","keys":{"type":"double"},"values":{"type":"bytes"}}}`},
	} {
		f.Add([]byte(seed[0]), []byte(seed[1]), []byte(seed[2]), uint32(1<<16))
	}
	fixed := schema.NewFixed(f.Context(), schemas{all: []schema.Stored{
		{Text: fmt.Sprintf(avroSchema, `{"type":"array","items":"bytes"}`)},
		{Type: format.Protobuf, Text: fmt.Sprintf(protoFile, "repeated int32")},
	}}, "t")
	terms := []term.Term{{Path: []string{"v"}}, {Path: []string{"v", "v"}}, {Path: []string{"payload", "v"}}}
	f.Fuzz(func(t *testing.T, head, middle, tail []byte, count uint32) {
		value := bytes.Join([][]byte{head, bytes.Repeat(middle, min(int(count), mostBytes/(len(middle)+1))), tail}, nil)
		reader := term.NewReader(terms, func(frame schema.Frame) (schema.Decoded, error) {
			if frame.ID.Number != 1 && frame.ID.Number != 2 {
				return schema.Decoded{}, schema.ErrNotFound
			}
			writer, err := fixed.Writer(frame.ID)
			if err != nil {
				t.Fatal(err)
			}
			return writer.Decode(frame)
		})
		reader.Doubts = term.AllDoubts
		before, most, values := heapBytes(), int64(0), 0
		_, err := reader.Read(nil, value, nil, func(v term.Value) {
			if values%1024 == 0 {
				most = max(most, heapBytes())
				term.AppendShared(nil, v.Bytes)
				v.Explain(terms[v.Term])
			}
			values++
		})
		if growth := max(most, heapBytes()) - before; err != nil || growth > mostHeap {
			t.Fatalf("the heap has grown by %d bytes for a value of %d: %v", growth, len(value), err)
		}
	})
}
