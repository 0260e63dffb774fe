package schema

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
)

const (
	// MaxBytes limits the payload of a key or value: Registry.Decode rejects one of this size or larger. Decoding takes
	// many times the payload's size in memory.
	MaxBytes = 4 << 20
	// maxSchemas limits the number of cached schemas. It exceeds the number that users browse in a day.
	maxSchemas = 1000
	// maxCacheBytes limits the memory of cached schemas when a Budget is in use. It is enough for two schemas of 5,000
	// fields each.
	maxCacheBytes = 64 << 20
	// maxSubjectBytes limits the total size of the cached subject names.
	maxSubjectBytes = 4 << 20
	// lookupTimeout limits the registry lookup of one schema with its references, or of its subjects.
	lookupTimeout = 5 * time.Second
	// cacheTTL is how long a registry's response is cached. Entries must expire because a schema can be deleted, and a
	// different one imported with the same id.
	cacheTTL = 30 * time.Second
	// maxMisses is the number of failed lookups within one cacheTTL period after which lookups pause until the period
	// ends. Without it, binary data that starts with a zero byte could cause lookups of a million different ids.
	maxMisses = 100
)

// Kind is a schema format.
type Kind string

// The schema formats.
const (
	Avro       Kind = "avro"
	Protobuf   Kind = "protobuf"
	JSONSchema Kind = "json_schema"
)

// Decoded is a key or a value as JSON.
type Decoded struct {
	Kind    Kind
	JSON    []byte
	Message string // the full name of a Protobuf message
	// Replaced is true if invalid UTF-8 in a string was replaced with U+FFFD in JSON.
	Replaced bool
	// Marked is true if JSON may have a Mark.
	Marked bool
	// Unresolved says why Frame.Typed had only the writer's schema, although there may be a newer one. A field that the
	// value lacks may then have another name or a default. All names of fields are marked, unlike the keys of maps.
	Unresolved error
}

// Registry decodes values with the schemas of a schema registry. It is safe for concurrent use.
type Registry struct {
	source     Source
	reversible bool
	turn       chan struct{} // a lock held during a schema lookup, so that concurrent callers do not repeat it
	charged    int64         // the cache's peak size in bytes, as charged to the Budget; guarded by r.turn

	mu           sync.Mutex // guards the fields below; no other lock is taken while it is held
	known        map[schemaKey]knownSchema
	missed       map[schemaKey]error // failed lookups, cached until restEnds
	away         error               // if not nil, the reason why schema lookups are paused until restEnds
	restEnds     time.Time
	subjects     map[ID]knownSubjects
	subjectBytes int
	topic        string
	ofTopic      *Registry
}

// schemaKey identifies a way to decode the values of a writer's schema.
type schemaKey struct {
	ID
	Origin              // only if typed
	typed, written bool // as in Frame
	hidden         bool // the reader may not see the newest schema
}

// knownSchema is a cached schema. Once expired, it is used only while the registry is unavailable or lookups are
// paused.
type knownSchema struct {
	decode  decoder
	size    int64 // estimated memory
	expires time.Time

	// The fields below are set for Frame.Typed.

	subject    string // of the newest schema, unless that is the writer's
	unresolved error  // as in Decoded
	asWritten  func(path []string) bool
	messages   []protoreflect.MessageDescriptor // of the writer's and the newest schema, for Protobuf
}

// New returns a Registry that reads schemas from source and caches them.
func New(source Source) *Registry {
	return &Registry{
		source: source, turn: make(chan struct{}, 1), known: map[schemaKey]knownSchema{}, missed: map[schemaKey]error{},
	}
}

// NewReversible is like New, but the decoded JSON can be encoded again without ambiguity: if records in an Avro union
// have the same field names, the value is tagged with its type. New omits these tags to keep the output of the HTTP API
// compatible.
func NewReversible(source Source) *Registry {
	r := New(source)
	r.reversible = true
	return r
}

// ForTopic returns the Registry to use for a topic's records. If the source is a Client, each topic needs its own
// cache, because the remote registry may choose the schema context by topic. Only the most recent topic's Registry is
// kept, to stay within maxCacheBytes. For any other source, or a nil r, it returns r.
func (r *Registry) ForTopic(topic string) *Registry {
	if r == nil {
		return nil
	}
	client, remote := r.source.(*Client)
	if !remote {
		return r
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ofTopic == nil || r.topic != topic {
		r.topic, r.ofTopic = topic, New(client.ForTopic(topic))
		r.ofTopic.reversible = r.reversible
	}
	return r.ofTopic
}

// Decode converts a key or value to JSON. The result may share memory with the frame.
func (r *Registry) Decode(ctx context.Context, frame Frame) (Decoded, error) {
	if len(frame.Payload) >= MaxBytes {
		return Decoded{}, fmt.Errorf("it has %d MiB or more, too large to decode", MaxBytes>>20)
	}
	id, key := frame.ID, schemaKey{ID: frame.ID, Origin: frame.Origin, typed: frame.Typed, written: frame.Written}
	found, err := r.schema(ctx, key)
	if found.subject != "" && frame.MayRead != nil && !frame.MayRead(found.subject) {
		key.hidden = true
		found, err = r.schema(ctx, key)
	}
	if err != nil {
		return Decoded{}, fmt.Errorf("schema %s: %w", id, err)
	}
	if frame.Probe != nil {
		return Decoded{}, r.probe(ctx, frame, found)
	}
	decoded, err := found.decode.charged(ctx, frame)
	if errors.Is(err, ErrBusy) {
		return Decoded{}, err
	}
	if err != nil {
		return Decoded{}, fmt.Errorf("it does not match schema %s: %w", id, err)
	}
	decoded.Unresolved = found.unresolved
	return decoded, nil
}

func (r *Registry) schema(ctx context.Context, key schemaKey) (knownSchema, error) {
	if found, err := r.recall(key); found.decode != nil || err != nil {
		return found, err
	}
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return knownSchema{}, ctx.Err()
	}
	if found, err := r.recall(key); found.decode != nil || err != nil {
		return found, err
	}
	found, err := r.lookUp(ctx, key)
	if ctx.Err() != nil || errors.Is(err, ErrBusy) {
		return knownSchema{}, cmp.Or(ctx.Err(), err) // not a failure of the registry, so do not cache it
	}
	if found = r.remember(key, found, err); found.decode != nil {
		return found, nil
	}
	return found, err
}

// makeRoom evicts random schemas until a new one of the given size fits into the cache, and charges the cache's growth
// to the Budget. A schema counts as at most 1 MiB less than the whole cache, so that a huge value schema does not evict
// a small key schema. Without a Budget, it does nothing.
func (r *Registry) makeRoom(ctx context.Context, key schemaKey, size int64) error {
	const largest = maxCacheBytes - 1<<20
	budget := budgetOf(ctx)
	if budget == nil {
		return nil
	}
	r.mu.Lock()
	total := min(size, largest)
	for other, known := range r.known {
		switch with := total + min(known.size, largest); {
		case other == key:
		case with > maxCacheBytes:
			delete(r.known, other)
		default:
			total = with
		}
	}
	r.mu.Unlock()
	if total > r.charged {
		if err := budget.Keep(ctx, total-r.charged); err != nil {
			return fmt.Errorf("%w: %w", ErrBusy, err)
		}
		r.charged = total
	}
	return nil
}

// recall returns the cached result for a key, or no decoder and no error if a lookup is needed.
func (r *Registry) recall(key schemaKey) (knownSchema, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	known, now := r.known[key], time.Now()
	switch {
	case now.Before(known.expires):
		return known, nil
	case now.After(r.restEnds):
		return knownSchema{}, nil
	case known.decode != nil && (r.away != nil || r.missed[key] != nil):
		return known, nil
	}
	if err := r.missed[key]; err != nil {
		return knownSchema{}, err
	}
	return knownSchema{}, r.away
}

// remember caches the result of a schema lookup, and pauses lookups after an outage or maxMisses failures. It returns
// the new schema, the expired one if the registry is unavailable, or one without a decoder.
func (r *Registry) remember(key schemaKey, found knownSchema, err error) knownSchema {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		if len(r.known) == maxSchemas {
			clear(r.known)
		}
		found.expires = time.Now().Add(cacheTTL)
		r.known[key] = found
		return found
	}
	if !errors.Is(err, ErrUnavailable) {
		delete(r.known, key)
	}
	if now := time.Now(); now.After(r.restEnds) {
		clear(r.missed)
		r.away, r.restEnds = nil, now.Add(cacheTTL)
	}
	r.missed[key] = err
	switch {
	case isOutage(err):
		r.away = err
	case len(r.missed) == maxMisses:
		r.away = errors.New("registry lookups are paused after too many unknown schema ids")
	}
	return r.known[key]
}

// isOutage reports whether err affects the whole registry, so that looking up any other id would fail too.
func isOutage(err error) bool {
	return errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrForbidden) && !errors.Is(err, ErrNoRoute)
}

// explain replaces a ResponseError with a generic error, because the registry's message may name subjects that the
// reader of a record must not see. It returns other errors unchanged.
func explain(err error) error {
	response, responded := errors.AsType[*ResponseError](err)
	switch {
	case !responded:
		return err
	case errors.Is(err, ErrNotFound):
		return ErrNotFound
	case errors.Is(err, ErrAmbiguous):
		return ErrAmbiguous
	case errors.Is(err, ErrForbidden):
		return &ResponseError{Status: response.Status, Message: ErrForbidden.Error()}
	}
	return fmt.Errorf("%w: it responded with status %d", ErrUnavailable, response.Status)
}
