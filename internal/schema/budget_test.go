package schema

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// sameSchema has one schema under every id.
type sameSchema struct {
	Source
	kind, text string
}

func (s sameSchema) Schema(context.Context, ID) (stored Stored, _ error) {
	stored.Type, stored.Text = s.kind, s.text
	return stored, nil
}

type countingBudget struct {
	largest, kept int64
	err           error
}

func (b *countingBudget) Reserve(_ context.Context, bytes int64) (func(), error) {
	b.largest = max(b.largest, bytes)
	return func() {}, b.err
}

func (b *countingBudget) Keep(_ context.Context, bytes int64) error {
	b.kept += bytes
	return b.err
}

func TestProtobufValuesAreChargedBeforeTheyAreDecoded(t *testing.T) {
	r := New(sameSchema{kind: "PROTOBUF", text: `syntax="proto2"; import "google/protobuf/any.proto"; message M {
		repeated M m=1; repeated int32 n=2; optional google.protobuf.Any a=3; optional group G=4 { repeated M m=1; }
		extensions 5; } extend M { optional M e=5; }`})
	field := func(tag byte, value []byte) []byte { return protowire.AppendBytes([]byte{tag}, value) }
	for count, fits := range map[int]bool{3000: true, 1_000_000: false} {
		messages := bytes.Repeat([]byte{0x0a, 0}, count)
		for name, value := range map[string][]byte{
			"messages": messages, "packed": field(0x12, messages), "extension": field(0x2a, messages),
			"any":   field(0x1a, append(field(0x0a, []byte("x/M")), field(0x12, messages)...)),
			"group": append(append([]byte{0x23}, messages...), 0x24),
		} {
			budget, frame := new(countingBudget), Frame{ID: ID{Number: 1}, Payload: append([]byte{0}, value...)}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := r.Decode(WithBudget(t.Context(), budget), frame)
			runtime.ReadMemStats(&after)
			if fits != (err == nil) || !fits && !errors.Is(err, errTooLarge) {
				t.Errorf("%s, %d: %v", name, count, err)
			}
			if allocated := int64(after.TotalAlloc - before.TotalAlloc); allocated > min(4*budget.largest, 16<<20) {
				t.Errorf("%s, %d: allocated %d bytes, and reserved %d", name, count, allocated, budget.largest)
			}
		}
	}
}

func TestAValueThatExpandsGetsALargerReservation(t *testing.T) {
	r, budget := New(sameSchema{text: `{"type":"array","items":"null"}`}), new(countingBudget)
	frame := Frame{ID: ID{Number: 1}, Payload: append(binary.AppendVarint(nil, 200_000), 0)}
	decoded, err := r.Decode(WithBudget(t.Context(), budget), frame)
	if err != nil || budget.largest < memoryPerJSONByte*int64(len(decoded.JSON)) {
		t.Errorf("%d bytes under a reservation of %d: %v", len(decoded.JSON), budget.largest, err)
	}
}

func TestTheCacheOfDecodersIsBoundedInBytes(t *testing.T) {
	r := New(sameSchema{text: `"int"` + strings.Repeat(" ", 1<<20)})
	budget := &countingBudget{err: errors.New("full")}
	decode := func(id int32) error {
		_, err := r.Decode(WithBudget(t.Context(), budget), Frame{ID: ID{Number: id}, Payload: []byte{2}})
		return err
	}
	if err := decode(1); !errors.Is(err, ErrBusy) {
		t.Errorf("without memory: %v", err)
	}
	*budget = countingBudget{}
	for id := range int32(10) {
		if err := decode(id + 1); err != nil { // the lack of memory is not remembered
			t.Fatal(err)
		}
	}
	if len(r.known) != 7 || budget.kept > maxCacheBytes || budget.kept < 7*budget.largest {
		t.Errorf("%d schemas of %d bytes are cached for %d", len(r.known), budget.largest, budget.kept)
	}
}
