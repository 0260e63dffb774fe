package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/table/export"
)

// copyingStore is a registry whose link is behind.
type copyingStore struct {
	memoryStore
	await func() error
}

func (s copyingStore) AwaitSource(context.Context) error { return s.await() }

func TestAPartialCopyDoesNotLendAnIDToAnotherContext(t *testing.T) {
	img := image.Empty().WithTopic(&image.Topic{
		ID: kafka.UUID{9}, Name: settings.RegistryTopic, Link: &image.TopicLink{State: image.LinkCopying},
	})
	behind := errors.New("the copy is behind")
	for _, c := range []struct {
		topic, want string
		link, err   error
	}{
		{"refunds", `"long"`, nil, nil},
		{"refunds", "", behind, schema.ErrUnavailable},
		{"orders", `"int"`, behind, nil},
		{"orders", "", nil, schema.ErrAmbiguous},
		{"copy-of-orders", `"int"`, registry.ErrSourceUnknown, nil}, // a standby outlives its source
	} {
		state := registry.NewState()
		storeVersion(state, "orders-value", 1, body(`"int"`, `"id":1`))
		if errors.Is(c.err, schema.ErrAmbiguous) {
			storeVersion(state, ":.eu:other", 1, body(`"null"`, `"id":2`))
		}
		store := copyingStore{memoryStore{state}, func() error {
			if c.link == nil {
				storeVersion(state, ":.eu:"+c.topic+"-value", 1, body(`"long"`, `"id":1`))
			}
			return c.link
		}}
		schemas := source{&Reader{store: store, topic: c.topic, image: func() *image.Image { return img }}}
		if got, err := schemas.Schema(t.Context(), schema.ID{Number: 1}); got.Text != c.want || !errors.Is(err, c.err) {
			t.Errorf("%+v: got %s, %v", c, got.Text, err)
		}
	}
}

func TestTheContextOfAKeyDoesNotSelectTheSchemaOfAnotherTopic(t *testing.T) {
	state := registry.NewState()
	storeVersion(state, "orders-value", 1, body(`"int"`, `"id":1`))
	storeVersion(state, ":.eu:shop.Refund", 1, body(`"long"`, `"id":1`))
	storeVersion(state, "refunds-key", 1, body(`"string"`, `"id":2`))
	schemas := source{&Reader{store: memoryStore{state}, topic: "refunds"}}
	if got, err := schemas.Schema(t.Context(), schema.ID{Number: 1}); !errors.Is(err, schema.ErrAmbiguous) {
		t.Errorf("got %s, %v", got.Text, err)
	}
}

func TestAPermanentlyDeletedSubjectDoesNotBorrowFromAnotherContext(t *testing.T) {
	store := withContexts()
	store.Cached().Apply(registry.Record{Key: []byte(`{"keytype":"SCHEMA","subject":":.eu:refunds-value","version":1}`)})
	schemas := source{&Reader{store: store, topic: "refunds"}}
	if got, err := schemas.Schema(t.Context(), schema.ID{Number: 1}); err == nil {
		t.Errorf("got the schema of %s", got.Subject)
	}
}

func TestATopicWithoutASubjectUsesOnlyIDsThatNoOtherContextHasPassed(t *testing.T) {
	for other, want := range map[int]error{4: nil, 6: schema.ErrAmbiguous, 100_001: nil} {
		state := registry.NewState()
		storeVersion(state, "orders-value", 1, body(`"int"`, `"id":5`))
		storeVersion(state, ":.eu:other-value", 1, body(`"long"`, fmt.Sprint(`"id":`, other)))
		schemas := source{&Reader{store: memoryStore{state}, topic: "copy"}}
		if _, err := schemas.Schema(t.Context(), schema.ID{Number: 5}); !errors.Is(err, want) {
			t.Errorf("beside id %d: got %v, want %v", other, err, want)
		}
		storeVersion(state, "copy-value", 1, body(`"int"`, `"id":7`))
		if _, err := schemas.Schema(t.Context(), schema.ID{Number: 5}); err != nil {
			t.Errorf("with a subject, beside id %d: %v", other, err)
		}
	}
}

func TestAnErasedKeyHasAFormForEveryContextAndGUID(t *testing.T) {
	state := registry.NewState()
	storeVersion(state, "t-key", 1, body(`"int"`, `"id":1`, `"metadata":{"properties":{"a":"b"}}`))
	storeVersion(state, ":.eu:t-key", 1, body(`"long"`, `"id":2`))
	storeVersion(state, ":.us:t-key", 3, body(`{"type":"long","doc":"us"}`, `"id":3`))
	storeVersion(state, ":.us:t-key", 4, body(`"int"`, `"id":2`))
	schemas := source{&Reader{store: memoryStore{state}, topic: "t"}}
	forms, _, err := export.TableKeys(t.Context(), export.Layout{Schema: export.SchemaRegistry}, schemas, "t", [][]byte{{14}})
	ids, _ := schemas.IDs(t.Context())
	if err != nil || len(ids) != 9 {
		t.Fatal(ids, err)
	}
	for _, id := range ids {
		if !slices.ContainsFunc(forms, func(form []byte) bool { return string(form) == fmt.Sprintf("\xff%s\xff7", id) }) {
			t.Errorf("a row with %s in its header is not erased", id)
		}
	}
}

func TestALookupWithNormalizeNeverSwapsMessages(t *testing.T) {
	const text = `syntax = "proto3"; message M { map<string, bool> m = 1; message A {} message B {} }`
	file, compiled := body(text, protobufType), body(serialize(compileProto(t, text)), protobufType)
	play(t, []step{
		{"POST /subjects/file/versions", file, 200, ""},
		{"POST /subjects/compiled/versions", compiled, 200, ""},
		{"POST /subjects/file?normalize=true", compiled, 404, `other indexes`},
		{"POST /subjects/compiled?normalize=true", file, 404, `other indexes`},
		{"PUT /config", `{"normalize":true}`, 200, ""},
		{"POST /subjects/file", compiled, 404, `other indexes`},
		{"POST /subjects/file/versions", compiled, 200, `"version":2`},
		{"POST /subjects/file", compiled, 200, `"version":2`},
	})
}

func TestADeletedSchemaIsNeverReplacedByThatOfAnotherContext(t *testing.T) {
	t.Skip("open defect: after compaction, nothing in _schemas shows which id a permanently deleted version had")
	for name, remaining := range map[string]map[string]int{
		"its context has no higher id":         {":.eu:other-value": 4},
		"its topic has a subject in the other": {":.eu:other-value": 6, "refunds-key": 7},
	} {
		state := registry.NewState()
		storeVersion(state, "orders-value", 1, body(`"int"`, `"id":5`))
		for subject, id := range remaining {
			storeVersion(state, subject, 1, body(`"string"`, fmt.Sprint(`"id":`, id)))
		}
		// This version had the id 5.
		state.Apply(registry.Record{Key: []byte(`{"keytype":"SCHEMA","subject":":.eu:refunds-value","version":1}`)})
		schemas := source{&Reader{store: memoryStore{state}, topic: "refunds"}}
		if got, err := schemas.Schema(t.Context(), schema.ID{Number: 5}); err == nil {
			t.Errorf("%s: got the schema of %s", name, got.Subject)
		}
	}
}
