package replay

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/schema"
)

// newRegistries returns two clusters whose schema ids differ, and the start of a replay between them.
func newRegistries(t *testing.T) (source, target *site, replay string) {
	const registry = "firn.registry.listener=127.0.0.1:0"
	source, target = newSite(t, registry), newSite(t, registry)
	t.Chdir(t.TempDir())
	target.register("other", `"boolean"`)
	source.firn("topic create t", 0)
	return source, target, "replay t --create --to-brokers " + target.node.Addr()
}

func (s *site) register(subjectAndFlags, text string) {
	s.Helper()
	s.must(os.WriteFile("schema", []byte(text), 0o644))
	s.firn("schema add "+subjectAndFlags+" schema", 0)
}

func (s *site) send(flags, lines string) {
	s.Helper()
	s.stdin = lines
	s.firn("produce "+flags, 0)
}

func (s *site) decoded(topic string) []string {
	s.Helper()
	return slices.Sorted(strings.Lines(s.firn("consume "+topic+` --decode -f %k|%v\n`, 0)))
}

func (s *site) decodesAs(topic string, want []string) {
	s.Helper()
	if got := s.decoded(topic); !slices.Equal(got, want) || len(want) == 0 {
		s.Errorf("%s has %q, want %q", topic, got, want)
	}
}

// hasVersions compares all versions of a subject.
func (s *site) hasVersions(subject string, want ...string) {
	s.Helper()
	for i, text := range want {
		s.firn(fmt.Sprintf("schema get %s:%d -f json", subject, i+1), 0, strings.ReplaceAll(text, `"`, `\"`))
	}
	s.firn(fmt.Sprintf("schema get %s:%d", subject, len(want)+1), 1)
}

// evolved returns a record schema with some fields, each of which has a default.
func evolved(fields string) string {
	var list []string
	for _, name := range fields {
		list = append(list, fmt.Sprintf(`{"name":"%c","type":"int","default":0}`, name))
	}
	return `{"type":"record","name":"R","fields":[` + strings.Join(list, ",") + `]}`
}

func TestCopiedRecordsDecodeInEveryFormatAndFraming(t *testing.T) {
	s, target, replay := newRegistries(t)
	target.register("money.proto", `syntax = "proto3"; message Money { string cents = 1; }`)
	s.register("money.proto", `syntax = "proto3"; message Money { int32 cents = 1; }`)
	s.register("t-Paid -r money.proto=money.proto",
		`syntax = "proto3"; import "money.proto"; message First {} message Paid { Money sum = 1; }`)
	s.register("Size", `{"type":"enum","name":"Size","symbols":["S"]}`)
	s.register("shop.Shirt -r Size=Size", `{"type":"record","name":"shop.Shirt","fields":[{"name":"s","type":".Size"}]}`)
	s.register("elsewhere-value", `{"type":"object"}`)
	s.register("t-key", `"string"`)
	for _, framing := range []string{"", " --schema-in-header"} {
		const keyed = "t -K | --key-schema t-key --schema "
		s.send(keyed+"t-Paid --message Paid"+framing, `a|{"sum":{"cents":5}}`)
		s.send(keyed+"shop.Shirt"+framing, `b|{"s":"S"}`)
		s.send(keyed+"elsewhere-value"+framing, `c|{"any":1}`)
	}
	s.write(&kgo.Record{Key: []byte("plain")}, &kgo.Record{
		Value: []byte{2, 'x'}, Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: []byte{0, 0, 0, 0, 6}}},
	}, &kgo.Record{
		Value: []byte{2, 'y'}, Headers: []kgo.RecordHeader{{Key: "apicurio.value.globalId", Value: []byte{7: 6}}},
	})
	replay += " --to u"
	s.firn(replay, 1, "--copy-schemas")
	s.firn(replay+" --copy-schemas", 1, "incompatible with subject u-value")
	target.setLevel("u-value", "NONE")
	before := target.firn("schema list", 0)
	s.firn(replay+" --copy-schemas --dry-run", 0, "would register 1 schema under subject u-Paid", "would replay 9")
	if after := target.firn("schema list", 0); after != before {
		t.Errorf("schemas were registered:\n%s", after)
	}
	s.firn(replay+" --copy-schemas", 0, "registered 1 schema under subject shop.Shirt", "subject u-key",
		"subject money.proto.copy_", "replayed 9")
	target.decodesAs("u", s.decoded("t"))
	target.hasVersions("money.proto", "string cents")
	if said := s.firn(replay+" --copy-schemas --id again -f json", 0); strings.Contains(said, "registered") {
		t.Errorf("a second replay says %s", said)
	}
}

func (s *site) setLevel(subject, level string) {
	s.Helper()
	client := schema.NewClient(network.TCP(), schema.Config{URLs: []string{"http://" + s.node.RegistryAddr()}},
		schema.Access{})
	s.must(client.Do(s.Context(), "PUT", "/config/"+subject, map[string]string{"compatibility": level}, new(any)))
}

func TestTheLatestVersionAtTheTargetStaysTheNewest(t *testing.T) {
	s, target, replay := newRegistries(t)
	v1, v2, v3, v4 := evolved("a"), evolved("ab"), evolved("abc"), evolved("abcd")
	for _, version := range []string{evolved("z"), v1, v2, v3, v4} {
		s.register("t-value", version)
	}
	for _, version := range []string{"4", "2", "1"} {
		s.send("t --schema t-value:"+version, "{}")
	}
	s.firn("schema delete t-value:1", 0)
	for topic, c := range map[string]struct{ before, after []string }{
		"empty":  {nil, []string{v1, v2, v3, v4}},
		"behind": {[]string{v1}, []string{v1, v2, v3}},
		"ahead":  {[]string{v4}, []string{v4}},
		"apart":  {[]string{evolved("ax")}, []string{evolved("ax")}},
	} {
		for _, version := range c.before {
			target.register(topic+"-value", version)
		}
		s.firn(replay+" --copy-schemas --to "+topic, 0, "the latest version of "+topic+"-value stays")
		target.hasVersions(topic+"-value", c.after...)
		target.decodesAs(topic, s.decoded("t"))
	}
}

func TestAnIncompatibleSubjectStopsTheReplayBeforeAnyChange(t *testing.T) {
	s, target, replay := newRegistries(t)
	s.setLevel("t-value", "NONE")
	s.register("t-key", `"string"`)
	for _, kind := range []string{`"long"`, `"string"`} {
		s.register("t-value", kind)
		s.send("t -K | --key-schema t-key --schema t-value", "k|1")
	}
	target.register("behind-value", `"long"`)
	target.register("apart-value", evolved("a"))
	for _, topic := range []string{"behind", "apart"} {
		s.firn(replay+" --copy-schemas --to "+topic, 1, "incompatible with subject "+topic+"-value", "NONE")
		target.hasVersions(topic + "-key")
		target.has(topic, nil)
	}
	s.firn(replay+" --copy-schemas --to empty", 0)
	target.hasVersions("empty-value", `"string"`)
	target.decodesAs("empty", s.decoded("t"))
}

func TestKeysWithANewIDGoWhereTheTargetsProducersSendThem(t *testing.T) {
	s, target, replay := newRegistries(t)
	s.firn("topic create wide -p 5", 0)
	s.register("wide-key", `"string"`)
	const lines = "a|1\nb|2\nc|3\nd|4\ne|5\nf|6\n"
	s.send("wide -K | --key-schema wide-key", lines)
	replay = strings.Replace(replay, " t ", " wide ", 1) + " --copy-schemas --to "
	s.firn(replay+"u", 1, "--repartition", "--keep-partitions")
	s.firn(replay+"u --repartition", 0)
	s.firn(replay+"kept --keep-partitions", 0)
	target.firn("topic create own -p 5", 0)
	target.send("own -K | --key-schema u-key", lines)
	places := func(at *site, topic string) []string {
		return slices.Sorted(strings.Lines(at.firn("consume "+topic+` --decode -f %k%p\n`, 0)))
	}
	own, old := places(target, "own"), places(s, "wide")
	if u, kept := places(target, "u"), places(target, "kept"); !slices.Equal(u, own) || !slices.Equal(kept, old) ||
		slices.Equal(own, old) {
		t.Errorf("repartitioned %q, produced %q; kept %q, source %q", u, own, kept, old)
	}
	s.firn("replay wide --to same --create --copy-schemas", 0, "subject same-key") // one registry keeps its ids
}

func TestBinaryDataIsNotMistakenForASchemaID(t *testing.T) {
	s, target, replay := newRegistries(t)
	s.register("t-value", `"long"`)
	s.register("elsewhere-key", `"boolean"`)
	s.write(&kgo.Record{Key: []byte{0, 0, 0, 0, 1, 0x81, 0x81, 1}, Value: []byte{0, 0, 0, 0, 1, 2}},
		&kgo.Record{Key: []byte{0, 0, 0, 0, 2, 0, 0, 0}}, &kgo.Record{Key: []byte{0, 0, 1, 0, 0, 0, 0, 0}})
	replay += " --to u --copy-schemas"
	for offset, reason := range []string{"schema for values", "does not match", "does not have it"} {
		s.firn(fmt.Sprintf("%s -o %d:%d", replay, offset, offset+1), 1, reason, "--copy-schemas=value")
	}
	s.firn(replay+" -o 2:3 --ignore-schemas --dry-run", 0, "would replay 1 record")
	s.firn(replay+"=value", 0)
	const keys = ` --decode=none -f %k`
	if got, want := target.firn("consume u"+keys, 0), s.firn("consume t"+keys, 0); got != want {
		t.Errorf("keys %q, want %q", got, want)
	}
	if got := target.firn("consume u --decode=value -n 1 -f %v", 0); got != "1" {
		t.Errorf("value %q", got)
	}
}

func TestAResumedReplayKeepsCopyingSchemas(t *testing.T) {
	s, target, replay := newRegistries(t)
	s.register("t-value", evolved("a"))
	s.send("t --schema t-value", "{\"a\":1}\n{\"a\":2}\n{\"a\":3}\n")
	replay += " --to u"
	s.interrupt(replay+" --copy-schemas", target)
	s.firn(replay+" --ignore-schemas", 1, "began with --copy-schemas:")
	s.firn(replay+" --copy-schemas", 0, "replayed 2 records")
	target.decodesAs("u", s.decoded("t"))
	s.firn(replay+" --id raw --ignore-schemas", 0)
	s.firn(replay+" --id raw --copy-schemas", 1, "began with no --copy-schemas")
	s.firn("replay t --to u --copy-schemas --to-brokers "+newSite(t).node.Addr(), 1, "--to-registry")
}
