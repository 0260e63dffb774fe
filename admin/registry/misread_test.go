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
	"github.com/firnlog/firn/internal/testing/defect"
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

// afterDeletion looks up the id 5 for the topic refunds, after the permanent deletion of the version of subject that
// had it. Compaction has removed that version, and also its tombstone if subject is "".
func afterDeletion(t *testing.T, subject string, remaining map[string]int, context string) (schema.Stored, error) {
	state := registry.NewState()
	storeVersion(state, "orders-value", 1, body(`"int"`, `"id":5`))
	for subject, id := range remaining {
		storeVersion(state, subject, 1, body(`"int"`, fmt.Sprint(`"id":`, id)))
	}
	if subject != "" {
		state.Apply(registry.Record{Key: fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":1}`, subject)})
	}
	if context != "" {
		_, err := state.Resolve(registry.Lookup{ID: 5, Topic: "refunds", Subject: context})
		return schema.Stored{}, err
	}
	return source{&Reader{store: memoryStore{state}, topic: "refunds"}}.Schema(t.Context(), schema.ID{Number: 5})
}

// Until compaction removes the deleted version, its id is known, so other ids are not affected.
func TestAPermanentDeletionMakesOnlyItsOwnIDAmbiguous(t *testing.T) {
	for _, subject := range []string{"refunds-value", "shop.Refund"} {
		state := registry.NewState()
		storeVersion(state, subject, 1, body(`"int"`, `"id":5`))
		storeVersion(state, subject, 2, body(`"long"`, `"id":6`))
		storeVersion(state, ":.test:"+subject, 1, body(`"string"`, `"id":5`))
		key := fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":":.test:%s","version":1}`, subject)
		state.Apply(registry.Record{Key: key})
		schemas := source{&Reader{store: memoryStore{state}, topic: "refunds"}}
		for id, want := range map[int32]error{5: schema.ErrAmbiguous, 6: nil} {
			if _, err := schemas.Schema(t.Context(), schema.ID{Number: id}); !errors.Is(err, want) {
				t.Errorf("id %d of %s: got %v, want %v", id, subject, err, want)
			}
		}
	}
}

func TestADeletedSchemaIsNeverReplacedByThatOfAnotherContext(t *testing.T) {
	const own = ":.eu:refunds-value"
	for name, c := range map[string]struct {
		deleted   string
		remaining map[string]int
		want      error
	}{
		"its context has no higher id":         {own, map[string]int{":.eu:other-value": 4}, schema.ErrAmbiguous},
		"its topic has a subject in the other": {own, map[string]int{":.eu:other-value": 6, "refunds-key": 7}, schema.ErrAmbiguous},
		"that subject has the id":              {own, map[string]int{"refunds-value": 5}, nil},
		"its context is now empty":             {own, nil, schema.ErrAmbiguous},
		"any topic may use its subject":        {":.eu:shop.Refund", map[string]int{"refunds-key": 7}, schema.ErrAmbiguous},
		"the topic has no subject":             {":.eu:other-value", nil, schema.ErrAmbiguous},
		"another topic's schema was deleted":   {":.eu:other-value", map[string]int{"refunds-key": 7}, nil},
		"the topic's subject has the id":       {":.eu:shop.Refund", map[string]int{"refunds-value": 5}, nil},
		"both contexts agree on the id":        {own, map[string]int{":.eu:other-value": 5}, nil},
		"there is only one context":            {"refunds-value", nil, nil},
	} {
		if got, err := afterDeletion(t, c.deleted, c.remaining, ""); !errors.Is(err, c.want) {
			t.Errorf("%s: got the schema of %q and %v, want %v", name, got.Subject, err, c.want)
		}
		if _, err := afterDeletion(t, c.deleted, c.remaining, ":.:"); err != nil {
			t.Errorf("%s, with the context named: %v", name, err)
		}
	}
}

func TestADeletedSchemaIsNotReplacedAfterItsTombstoneHasExpired(t *testing.T) {
	if defect.Expect(t, "nothing in _schemas then shows the deletion", `got the schema of orders-value`) {
		return
	}
	if got, err := afterDeletion(t, "", map[string]int{":.eu:other-value": 4}, ""); err == nil {
		t.Errorf("got the schema of %s", got.Subject)
	}
}
