package registry

import (
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/walk"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/firnlog/firn/internal/schema/format"
)

var (
	protoc     = flag.String("protoc", "", "compile random files with this program instead of protocompile")
	protoFiles = flag.Uint64("proto-files", 16, "the number of random .proto files")
)

const protobufType = `"schemaType":"PROTOBUF"`

type descriptor = descriptorpb.FileDescriptorProto

// protoGenerator writes a random file, and notes the indexes of its messages as Java counts them in a text.
type protoGenerator struct {
	*rand.Rand
	proto2  bool
	last    int // makes names and numbers unique
	types   []string
	indexes map[string][]int
}

func (g *protoGenerator) oneOf(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g *protoGenerator) file() string {
	g.types = []string{"string", "sint64", "bytes", "double", "google.protobuf.Timestamp"}
	text := fmt.Sprintf(`syntax = %q; package p; import "google/protobuf/timestamp.proto"; %s`,
		map[bool]string{true: "proto2", false: "proto3"}[g.proto2], g.oneOf("", `option java_package = "a.b";`))
	for i := range 1 + g.IntN(2) {
		text += g.message("p", []int{i})
	}
	return text
}

func (g *protoGenerator) message(scope string, path []int) string {
	g.last++
	name := fmt.Sprint("M", g.last)
	full, text, nested := scope+"."+name, "", 0
	g.indexes[full], g.types = path, append(g.types, g.oneOf("."+full, full, full[2:]))
	for range g.IntN(8) {
		g.last++
		n, kind := g.last+1000*g.IntN(3), g.oneOf(g.types...)
		tail := fmt.Sprintf("f_%s%d = %d %s;\n", g.oneOf("", "x", "Y_"), n, n, g.oneOf("", "", "[deprecated = true]", fmt.Sprintf(`[json_name = "j%d"]`, n)))
		switch choice := g.IntN(11); {
		case choice < 3 && len(path) < 3:
			text += g.message(full, append(slices.Clone(path), nested))
			nested++
		case choice < 5:
			text += fmt.Sprintf("map<%s, %s> %s", g.oneOf("string", "int32", "bool", "fixed64"), kind, tail)
		case choice == 5:
			text += fmt.Sprintf("oneof o%d { %s %s}\n", n, kind, tail)
		case choice == 6:
			text += fmt.Sprintf("enum E%d { A%[1]d = 0; B%[1]d = 3; } reserved %[1]d;\n", n)
			g.types = append(g.types, fmt.Sprintf("%s.E%d", full, n))
		case choice == 7 && g.proto2:
			text += fmt.Sprintf("repeated group G%d = %[1]d { optional string s = 1 [default = \"a\\n\"]; map<int32, %s> m = 2; }\n", n, kind)
		case choice == 8 && g.proto2:
			text += fmt.Sprintf("extensions %d; extend %s { optional %s e%[1]d = %[1]d; }\n", n, name, kind)
		default:
			text += g.oneOf("optional ", "repeated ", map[bool]string{true: "required "}[g.proto2]) + kind + " " + tail
		}
	}
	return "message " + name + " {\n" + text + "}\n"
}

func compileProto(t *testing.T, text string) *descriptor {
	t.Helper()
	if *protoc != "" {
		command := exec.Command(*protoc, "-o", "out", "a.proto")
		command.Dir = t.TempDir()
		os.WriteFile(filepath.Join(command.Dir, "a.proto"), []byte(text), 0o600)
		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s\n%s", err, output, text)
		}
		var set descriptorpb.FileDescriptorSet
		data, _ := os.ReadFile(filepath.Join(command.Dir, "out"))
		proto.Unmarshal(data, &set)
		return set.File[0]
	}
	sources := &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(map[string]string{"a.proto": text})}
	files, err := (&protocompile.Compiler{Resolver: protocompile.WithStandardImports(sources)}).Compile(t.Context(), "a.proto")
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return protodesc.ToFileDescriptorProto(files[0])
}

func serialize(file *descriptor) string {
	data, _ := proto.Marshal(file)
	return base64.StdEncoding.EncodeToString(data)
}

// definitions returns the fields, enums and map entries of a file by name, without their order.
func definitions(file *descriptor) map[string]any {
	all := map[string]any{"": file.GetOptions().GetJavaPackage()}
	walk.DescriptorProtos(proto.CloneOf(file), func(name protoreflect.FullName, element proto.Message) error {
		switch element := element.(type) {
		case *descriptorpb.DescriptorProto:
			if !strings.HasSuffix(string(name), "_Placeholder") {
				all[string(name)] = fmt.Sprint(element.GetOptions().GetMapEntry(), len(element.ReservedRange), len(element.ExtensionRange))
			}
			for _, field := range element.Field {
				if field.OneofIndex != nil {
					all["oneof of "+field.GetName()], field.OneofIndex = element.OneofDecl[field.GetOneofIndex()].GetName(), nil
				}
			}
		default:
			all[string(name)] = element
		}
		return nil
	})
	return all
}

// descriptorIndexes numbers the generator's messages by their position in a descriptor, as Python's serializer does.
func descriptorIndexes(into map[string][]int, scope string, path []int, messages []*descriptorpb.DescriptorProto) map[string][]int {
	for i, message := range messages {
		if name := scope + "." + message.GetName(); strings.Trim(message.GetName(), "0123456789") == "M" {
			into[name] = append(slices.Clone(path), i)
			descriptorIndexes(into, name, into[name], message.NestedType)
		}
	}
	return into
}

func exchange(t *testing.T, api *API, method, path, text string) (document schemaDocument) {
	t.Helper()
	response := httptest.NewRecorder()
	api.Serve(response, httptest.NewRequest(method, path, strings.NewReader(body(text, protobufType))), nil)
	if err := json.Unmarshal(response.Body.Bytes(), &document); err != nil || response.Code != 200 {
		t.Fatalf("%s %s: %s\n%s", method, path, response.Body, text)
	}
	return document
}

// expectLookup requires that a schema is found unless one of its indexes selects another message in the stored one.
func expectLookup(t *testing.T, api *API, text string, written, stored map[string][]int) {
	t.Helper()
	lookup := step{"POST /subjects/s?normalize=true", body(text, protobufType), 200, `"id":1`}
	for name, path := range written {
		for other, same := range stored {
			if other != name && slices.Equal(path, same) {
				lookup.status, lookup.want = 404, "other indexes"
			}
		}
	}
	playOn(t, api.store, []step{lookup})
}

func expectIndexes(t *testing.T, text string, indexes map[string][]int) {
	t.Helper()
	parsed, err := format.Parse(format.Protobuf, text, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, path := range indexes {
		if message, err := parsed.Protobuf().Message(path); err != nil || string(message.FullName()) != name {
			t.Fatalf("%v does not select %s: %v\n%s", path, name, err, text)
		}
	}
}

func TestMapEntriesTakeIndexesUnlessTheSerializerNormalizes(t *testing.T) {
	const text = `syntax = "proto3"; message M { repeated .M.TagsEntry tags = 1;
		message TagsEntry { option map_entry = true; string key = 1; string value = 2; } message Inner {} }`
	api := play(t, []step{{"PUT /config/configured", `{"normalize":true}`, 200, ""}})
	for path, index := range map[string]int{"a/versions": 1, "b/versions?normalize=true": 0, "configured/versions": 1} {
		served := exchange(t, api, "POST", "/subjects/"+path, text).Text
		compileProto(t, served)
		expectIndexes(t, served, map[string][]int{"M.Inner": {0, index}})
	}
	parsed, _ := format.Parse(format.Protobuf, text, nil)
	if _, err := parsed.Protobuf().Message([]int{0, 0}); err == nil {
		t.Error("a record is decoded as a map entry")
	}
}

func TestALookupWithoutNormalizeNeverSwapsMessages(t *testing.T) {
	const start = `syntax = "proto3"; message M { map<string, bool> m = 1; message A {}`
	const one, two = start + `}`, start + `message B {} }`
	play(t, []step{
		{"POST /subjects/s/versions", body(one, protobufType), 200, ""},
		{"POST /subjects/s/versions", body(two, protobufType), 200, ""},
		{"POST /subjects/s", body(serialize(compileProto(t, one)), protobufType), 200, `"version":1`},
		{"POST /subjects/s", body(serialize(compileProto(t, two)), protobufType), 404, `other indexes`},
	})
}

func TestConfluentsProtobufFilesAreBuiltIn(t *testing.T) {
	play(t, []step{{"POST /subjects/s/versions", body(`syntax = "proto3"; import "confluent/type/variant.proto";
		message M { confluent.type.Variant v = 1 [(confluent.field_meta) = { rules: [{ name: "n", expr: "true" }] }]; }`,
		protobufType), 200, `import \"confluent/meta.proto\"`}})
}
