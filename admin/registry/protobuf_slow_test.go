//go:build integration

package registry

import (
	"encoding/base64"
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"
)

func TestRandomProtobufFilesConvertBetweenTextAndDescriptor(t *testing.T) {
	for seed := range *protoFiles {
		g := protoGenerator{Rand: rand.New(rand.NewPCG(seed, 0)), proto2: seed%2 == 0, indexes: map[string][]int{}}
		text := g.file()
		file := compileProto(t, text)
		for form, indexes := range map[string]map[string][]int{
			text: g.indexes, serialize(file): descriptorIndexes(map[string][]int{}, "p", nil, file.MessageType),
		} {
			for _, query := range []string{"", "?normalize=true"} {
				api := play(t, nil)
				exchange(t, api, "POST", "/subjects/s/versions"+query, form)
				served := exchange(t, api, "GET", "/schemas/ids/1", "").Text
				serialized := exchange(t, api, "GET", "/schemas/ids/1?format=serialized", "").Text
				data, _ := base64.StdEncoding.DecodeString(serialized)
				compiled, decoded := compileProto(t, served), new(descriptor)
				proto.Unmarshal(data, decoded)
				for _, got := range []*descriptor{compiled, decoded} {
					if diff := cmp.Diff(definitions(file), definitions(got), protocmp.Transform()); diff != "" {
						t.Fatalf("seed %d%s: %s", seed, query, diff)
					}
				}
				if diff := cmp.Diff(indexes, descriptorIndexes(map[string][]int{}, "p", nil, decoded.MessageType)); diff != "" {
					t.Fatalf("seed %d%s: indexes in the descriptor: %s", seed, query, diff)
				}
				for _, read := range []string{served, exchange(t, api, "GET", "/schemas/ids/1?format=stored", "").Text} {
					expectIndexes(t, read, indexes)
				}
				for _, same := range []string{form, served, serialized} {
					exchange(t, api, "POST", "/subjects/s", same)
				}
				expectLookup(t, api, text, g.indexes, indexes)
				for _, other := range []*descriptor{file, compiled} {
					expectLookup(t, api, serialize(other), descriptorIndexes(map[string][]int{}, "p", nil, other.MessageType), indexes)
				}
				if again := exchange(t, api, "POST", "/subjects/s/versions"+query, served); again.ID != 1 {
					t.Fatalf("seed %d%s: the served text gets a new id:\n%s", seed, query, served)
				}
				exchange(t, api, "POST", "/subjects/s/versions", text) // it is compatible
			}
		}
	}
}
