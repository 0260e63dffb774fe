package schema

import (
	"encoding/binary"
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/firnlog/firn/internal/network"
)

var stored = map[string]sr.Schema{
	"/schemas/ids/1": {
		Schema: `{"type":"record","name":"Flight","fields":[{"name":"z","type":"long"},
			{"name":"note","type":["null","string"]},{"name":"to","type":"Airport"}]}`,
		References: []sr.SchemaReference{{Name: "Airport", Subject: "airport", Version: 2}},
	},
	"/subjects/airport/versions/2": {Schema: `{"type":"record","name":"Airport","fields":[{"name":"code","type":"string"}]}`},
	"/schemas/ids/2": {
		Type: sr.TypeProtobuf, References: []sr.SchemaReference{{Name: "gate.proto", Subject: "gate", Version: 1}},
		Schema: `syntax = "proto3"; import "gate.proto"; import "google/protobuf/timestamp.proto"; import "confluent/meta.proto";
			message Flight { uint64 id = 1; google.protobuf.Timestamp left_at = 2; }
			message Outer { message Inner { Gate gate = 1; int32 delay = 2 [(confluent.field_meta) = {doc: "minutes"}]; } }`,
	},
	"/subjects/gate/versions/1": {Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Gate { string name = 1; }`},
	"/schemas/ids/3":            {Type: sr.TypeJSON, Schema: `{"type":"object"}`},
	"/schemas/ids/4":            {Schema: `{"type":"array","items":"null"}`},
	"/schemas/ids/5":            {Type: sr.TypeProtobuf, Schema: `message {`},
	"/schemas/ids/6":            {Schema: `"bytes"`},
	"/schemas/ids/7": {
		Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; import "google/protobuf/any.proto"; message Box { repeated google.protobuf.Any in = 1; }`,
	},
}

// fakeRegistry serves the schemas above in a bubble, to the user firn.
type fakeRegistry struct {
	requests atomic.Int64
	down     atomic.Bool
	empty    atomic.Bool
}

func (f *fakeRegistry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.requests.Add(1)
	found, known := stored[r.URL.Path]
	switch name, password, _ := r.BasicAuth(); {
	case f.down.Load():
		<-r.Context().Done()
	case name != "firn" || password != "of:a-test":
		w.WriteHeader(http.StatusUnauthorized)
	case !known || f.empty.Load():
		http.Error(w, `{"error_code":40403,"message":"no such schema"}`, http.StatusNotFound)
	default:
		json.NewEncoder(w).Encode(found)
	}
}

func withRegistry(t *testing.T, userInfo string, body func(*testing.T, *Registry, *fakeRegistry)) {
	synctest.Test(t, func(t *testing.T) {
		memory, fake := network.NewMemory(), &fakeRegistry{}
		listener, err := memory.Host("127.0.0.2").Listen(t.Context(), "127.0.0.2:8081")
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: fake}
		go server.Serve(listener)
		defer server.Close()
		body(t, New(NewClient(memory.Host("node"), Config{URLs: []string{"http://127.0.0.2:8081"}, UserInfo: userInfo}, Access{LoginAdvice: "check registry.user.info"})), fake)
	})
}

func framed(id uint32, data string) Frame {
	frame, _ := Unframe(append(binary.BigEndian.AppendUint32([]byte{0}, id), data...), nil)
	return frame
}

func TestDecode(t *testing.T) {
	const largestLong = "\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"
	withRegistry(t, "firn:of:a-test", func(t *testing.T, r *Registry, _ *fakeRegistry) {
		for _, c := range []struct {
			data Frame
			want string
		}{
			{framed(1, largestLong+"\x02\x04hi\x06JFK"), `avro {"z":9223372036854775807,"note":"hi","to":{"code":"JFK"}}`},
			{framed(1, "\x01\x00\x00"), `avro {"z":-1,"note":null,"to":{"code":""}}`},
			{framed(1, "\x01\x00\x00!"), "1 unexpected trailing bytes"},
			{framed(1, "\x01\x02\x7e"), "it does not match schema 1"},
			{framed(4, largestLong), "it does not match schema 4"},
			{framed(6, "raw"), `avro "raw"`},
			{framed(2, "\x00\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x12\x02\x08\x3c"), `protobuf {"id":"18446744073709551615","left_at":"1970-01-01T00:01:00Z"}`},
			{framed(2, "\x04\x02\x00\x0a\x04\x0a\x02B7"), `protobuf {"gate":{"name":"B7"},"delay":0}`},
			{framed(2, "\x02\x0a"), "message [5] does not exist"},
			{framed(2, "\x00\x48\x01"), "it has fields that Flight does not define"},
			{framed(2, "\x04\x02\x00\x0a\x02\x48\x01"), "it has fields that Gate does not define"},
			{framed(2, ""), "it has no valid message index"},
			{framed(3, `{"n":12345678901234567890}`), `json_schema {"n":12345678901234567890}`},
			{framed(3, `{"n":`), "it does not match schema 3"},
			{framed(3, strings.Repeat(" ", MaxBytes)), "too large to decode"},
			{framed(5, "\x00"), "schema 5: parse the schema"},
			{framed(99, ""), "schema 99: it was not found in the registry"},
		} {
			decoded, err := r.Decode(t.Context(), c.data)
			if got := string(decoded.Kind) + " " + string(decoded.JSON); got != c.want && (err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("%.40q: %s, %v; want %s", c.data.Payload, got, err, c.want)
			}
		}
	})
}

// Each Any has a copy of all that is in it, so memory grows with the square of their depth.
func TestAnysMayBeManyButNotDeep(t *testing.T) {
	field := func(tag byte, data string) string {
		return string(binary.AppendUvarint([]byte{tag}, uint64(len(data)))) + data
	}
	box := func(inner string) string { return field(0x0a, field(0x0a, "x/Box")+field(0x12, inner)) }
	withRegistry(t, "firn:of:a-test", func(t *testing.T, r *Registry, _ *fakeRegistry) {
		decoded, err := r.Decode(t.Context(), framed(7, "\x00"+strings.Repeat(box(box("")), 100)))
		if err != nil || strings.Count(string(decoded.JSON), `"@type":"x/Box"`) != 200 {
			t.Errorf("side by side: %.80s, %v", decoded.JSON, err)
		}
		deep := ""
		for range 100 {
			deep = box(deep)
		}
		if _, err := r.Decode(t.Context(), framed(7, "\x00"+deep)); err == nil || !strings.Contains(err.Error(), "nested google.protobuf.Any") {
			t.Errorf("in each other: %v", err)
		}
	})
}

func TestARegistryThatHangsCostsOneWaitAndKnownSchemasGoOn(t *testing.T) {
	withRegistry(t, "firn:of:a-test", func(t *testing.T, r *Registry, fake *fakeRegistry) {
		decodes := func(data Frame) bool { _, err := r.Decode(t.Context(), data); return err == nil }
		decodes(framed(3, "{}"))
		fake.down.Store(true)
		began := time.Now()
		if decodes(framed(6, "")) || decodes(framed(4, "\x00")) || !decodes(framed(3, "{}")) || time.Since(began) != lookupTimeout {
			t.Errorf("after %s and %d requests", time.Since(began), fake.requests.Load())
		}
		fake.down.Store(false)
		time.Sleep(cacheTTL + time.Second)
		if !decodes(framed(6, "")) {
			t.Error("the registry is not asked again")
		}
	})
}

func TestAKnownSchemaOutlivesAnOutageButNotItsDeletion(t *testing.T) {
	withRegistry(t, "firn:of:a-test", func(t *testing.T, r *Registry, fake *fakeRegistry) {
		for _, c := range []struct{ down, empty bool }{{}, {down: true}, {empty: true}} {
			fake.down.Store(c.down)
			fake.empty.Store(c.empty)
			time.Sleep(cacheTTL + time.Second)
			for range 2 {
				if _, err := r.Decode(t.Context(), framed(3, "{}")); (err != nil) != c.empty {
					t.Errorf("%+v: %v", c, err)
				}
			}
		}
		if asked := fake.requests.Load(); asked != 3 {
			t.Errorf("%d requests", asked)
		}
	})
}

func TestDataThatOnlyLooksFramedDoesNotFloodTheRegistry(t *testing.T) {
	withRegistry(t, "firn:of:a-test", func(t *testing.T, r *Registry, fake *fakeRegistry) {
		for id := range uint32(5000) {
			r.Decode(t.Context(), framed(100+id/2, ""))
		}
		if asked := fake.requests.Load(); asked != maxMisses {
			t.Errorf("%d requests", asked)
		}
	})
}

func TestAWrongLoginNamesTheSettingAndNotThePassword(t *testing.T) {
	withRegistry(t, "firn:mistyped", func(t *testing.T, r *Registry, _ *fakeRegistry) {
		_, err := r.Decode(t.Context(), framed(3, "{}"))
		if err == nil || !strings.Contains(err.Error(), "registry.user.info") || strings.Contains(err.Error(), "mistyped") {
			t.Error(err)
		}
	})
}
