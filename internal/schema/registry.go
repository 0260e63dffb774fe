package schema

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/firnlog/firn/internal/invariant"
	"github.com/firnlog/firn/internal/network"
)

const (
	frameBytes = 5
	// MaxBytes bounds what is decoded: in memory a value takes many times its size.
	MaxBytes = 4 << 20
	// maxSchemas is more than the topics have that people look at in a day.
	maxSchemas = 1000
	// lookupTimeout is how long a search stands still for a registry that does not answer.
	lookupTimeout = 5 * time.Second
	// rest is how long a failure is remembered.
	rest = 30 * time.Second
	// maxMisses in one rest end the asking: binary data that begins with a zero may look like a million ids.
	maxMisses = 100
	// maxAnswerBytes is several times the largest schema that a registry stores.
	maxAnswerBytes = 8 << 20
)

// Config says where the registry is.
type Config struct {
	URLs     []string // of one registry, tried in turn; none: there is no registry
	UserInfo string   // NAME:PASSWORD; empty: no login
}

// Kind is a language of schemas.
type Kind string

// The kinds.
const (
	Avro       Kind = "avro"
	Protobuf   Kind = "protobuf"
	JSONSchema Kind = "json_schema"
)

// Decoded is a key or a value as JSON.
type Decoded struct {
	Kind Kind
	JSON []byte
}

// Registry decodes by the schemas of a registry. Its methods may be called from any goroutine.
type Registry struct {
	client *sr.Client
	turn   chan struct{} // holds one during a look-up, so that many readers cause one

	mu       sync.Mutex // guards the fields below; a leaf
	known    map[int32]*decoder
	missed   map[int32]error // since restEnds - rest
	away     error           // likewise: why no id is asked for
	restEnds time.Time
	subjects map[int32]knownSubjects
}

// New makes the client of a registry, and connects to nothing. Without URLs it gives nil.
func New(via network.Network, config Config) *Registry {
	if len(config.URLs) == 0 {
		return nil
	}
	options := []sr.ClientOpt{sr.URLs(config.URLs...), sr.UserAgent("firn"), sr.HTTPClient(&http.Client{
		Transport: bounded{&http.Transport{
			Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true,
			DialContext: func(ctx context.Context, _, to string) (net.Conn, error) { return via.Dial(ctx, to) },
		}},
		// The operator has named the one address that is asked.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	})}
	if name, password, found := strings.Cut(config.UserInfo, ":"); found {
		options = append(options, sr.BasicAuth(name, password))
	}
	client, err := sr.NewClient(options...)
	invariant.Check(err == nil, "a client of a registry with URLs and an HTTP client: %v", err)
	return &Registry{
		client: client, turn: make(chan struct{}, 1), known: map[int32]*decoder{}, missed: map[int32]error{},
	}
}

// bounded limits the size of answers.
type bounded struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (b bounded) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := b.RoundTripper.RoundTrip(request)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxAnswerBytes)
	}
	return response, err
}

// ID is the id of the schema that data seems to have. Other binary data may begin in the same way.
func ID(data []byte) (id int32, framed bool) {
	if len(data) < frameBytes || data[0] != 0 {
		return 0, false
	}
	id = int32(binary.BigEndian.Uint32(data[1:]))
	return id, id > 0
}

// Decode reads data for which ID has found an id. The JSON may alias it.
func (r *Registry) Decode(ctx context.Context, data []byte) (Decoded, error) {
	id, framed := ID(data)
	switch {
	case !framed:
		return Decoded{}, errors.New("it does not start with a schema id")
	case len(data) > MaxBytes:
		return Decoded{}, fmt.Errorf("it is larger than %d MiB, too large to decode", MaxBytes>>20)
	}
	found, err := r.decoder(ctx, id)
	if err != nil {
		return Decoded{}, fmt.Errorf("schema %d: %w", id, err)
	}
	text, err := found.decode(data[frameBytes:])
	if err != nil {
		return Decoded{}, fmt.Errorf("it does not match schema %d: %w", id, err)
	}
	return Decoded{Kind: found.kind, JSON: text}, nil
}

func (r *Registry) decoder(ctx context.Context, id int32) (*decoder, error) {
	if found, err := r.recall(id); found != nil || err != nil {
		return found, err
	}
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if found, err := r.recall(id); found != nil || err != nil {
		return found, err
	}
	lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, err := r.lookUp(lookup, id)
	if ctx.Err() != nil {
		return nil, ctx.Err() // which says nothing about the registry
	}
	r.remember(id, found, err)
	return found, err
}

// recall gives neither a decoder nor an error if the registry has to be asked.
func (r *Registry) recall(id int32) (*decoder, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if found := r.known[id]; found != nil || time.Now().After(r.restEnds) {
		return found, nil
	}
	if err := r.missed[id]; err != nil {
		return nil, err
	}
	return nil, r.away
}

func (r *Registry) remember(id int32, found *decoder, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		if len(r.known) == maxSchemas {
			clear(r.known)
		}
		r.known[id] = found
		return
	}
	if now := time.Now(); now.After(r.restEnds) {
		clear(r.missed)
		r.away, r.restEnds = nil, now.Add(rest)
	}
	r.missed[id] = err
	switch {
	case errors.Is(err, errAway):
		r.away = err
	case len(r.missed) == maxMisses:
		r.away = errors.New("registry lookups are paused after too many unknown schema ids")
	}
}

// errAway is a failure that any other id would meet, too.
var errAway = errors.New("the registry is unavailable to this node")

// explain tells what an error of the registry's client means for a reader of messages.
func explain(err error) error {
	answer, answered := errors.AsType[*sr.ResponseError](err)
	switch {
	case !answered:
		return fmt.Errorf("%w: %w", errAway, err)
	case answer.StatusCode == http.StatusNotFound:
		return errors.New("it was not found in the registry")
	case answer.StatusCode == http.StatusUnauthorized:
		return fmt.Errorf("%w: authentication failed: check firn.console.schema.registry.user.info", errAway)
	case answer.StatusCode == http.StatusForbidden:
		return errors.New("the registry does not allow this node to read it")
	}
	return fmt.Errorf("%w: it responded with status %d", errAway, answer.StatusCode)
}
