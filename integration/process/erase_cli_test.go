//go:build integration

package process

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
)

func TestEraseCommand(t *testing.T) {
	t.Parallel()
	node := Serve(t, Options{Set: []string{shortGrace}})
	node.CreateTopic("t", 1, "remote.storage.enable=true")
	node.CreateTopic("local", 1)
	client := node.Client(kgo.DefaultProduceTopic("t"))
	for i, key := range []string{"zoë", "bob", "zoë", "\xff\x00", "eve"} {
		orFail(t, client.ProduceSync(t.Context(), kgo.KeyStringRecord(key, fmt.Sprint(i))).FirstErr())
	}
	path := filepath.Join(t.TempDir(), "keys.txt")
	erase := func(args, file string, status int, want string) string {
		t.Helper()
		orFail(t, os.WriteFile(path, []byte(file), 0o600))
		got := node.CLI(strings.Fields("erase " + strings.ReplaceAll(args, "FILE", path))...).Run(t)
		if output := got.Stdout + got.Stderr; got.Status != status || !strings.Contains(output, want) || strings.Contains(output, "zoë") {
			t.Errorf("%s with %.40q: got %+v, want status %d and %q", args, file, got, status, want)
		}
		return got.Stdout
	}
	erase("t --dry-run --keys FILE", "\ufeffzoë\r\n\r\nnobody", 0, "Without a record: 1 of 2 keys")
	erase("t --dry-run --keys FILE", "\xff\xfez\x00o\x00\xeb\x00\r\x00\n\x00", 0, "Would erase 2 records")
	erase("t --dry-run --keys FILE --key-encoding hex", "FF00\n", 0, "holes")
	erase("t --dry-run --keys FILE --key-encoding base64 -f json", "/wA=\n", 0, `"records": 1`)
	erase("t --dry-run --keys FILE", "FF00\n", 1, "no record matches")
	erase("t --keys FILE", "bob\nzo\xeb\n", 1, "keys.txt: line 2: the text is not UTF-8")
	erase("t --keys FILE --key-encoding hex", "zoë\n", 1, "not valid hex")
	erase("t --keys FILE", "", 1, "empty")
	erase("t --offsets FILE", "zoë\n", 1, "partition:offset")
	erase("t --keys FILE --offsets FILE", "", 2, "either")
	erase("local --keys FILE", "zoë\n", 1, "remote.storage.enable")
	erase("missing --keys FILE", strings.Repeat(strings.Repeat("k", 999)+"\n", 20_000), 1, `topic "missing"`)
	erase("status 1234", "", 1, "no erasure has the id")
	erase("status", "", 0, "no erasures")

	var byOffset, none, byKey view.Erasure
	orFail(t, json.Unmarshal([]byte(erase("t --offsets FILE -f json", "0:4\n", 0, `"receipt": null`)), &byOffset))
	orFail(t, json.Unmarshal([]byte(erase("t --keys FILE -f json", "nobody\n", 0, "")), &none))
	orFail(t, json.Unmarshal([]byte(erase("t --keys FILE --wait -f json", "zoë\n", 0, `"state": "done"`)), &byKey))
	if want := fmt.Sprintf("%x", sha256.Sum256([]byte(byKey.Salt+"zoë\n"))); byKey.Receipt.InputDigest != want {
		t.Errorf("the digest is %s, want %s", byKey.Receipt.InputDigest, want)
	}
	erase("t --offsets FILE --resume "+byOffset.Salt, "0:4\n", 0, byOffset.ID)
	erase("t --offsets FILE --resume "+byOffset.Salt, "0:3\n", 1, "unchanged file")
	erase("t --offsets FILE --resume=", "0:3\n", 1, "salt is incomplete")
	t.Log(erase("status --wait "+byOffset.ID, "", 0, "1 record from 1 object"))
	erase("status --wait "+none.ID, "", 1, "no record matches")
	erase("status", "", 0, byKey.ID)
	if got := node.CLI("consume", "t", "-o", "start:end").Output(t); got != "1\n3\n" {
		t.Errorf("the topic has %q", got)
	}
}

func TestEraseCommandTakesFieldsAndSeveralTopics(t *testing.T) {
	t.Parallel()
	node := Serve(t, Options{Set: []string{shortGrace}})
	for topic, values := range map[string][]string{"a": {`{"id":42}`, `{"id":1}`, "text"}, "b": {`{"id":"42"}`}} {
		node.CreateTopic(topic, 1, "remote.storage.enable=true")
		client := node.Client(kgo.DefaultProduceTopic(topic))
		for _, value := range values {
			orFail(t, client.ProduceSync(t.Context(), kgo.KeyStringRecord("\x00\x00\x00\x2a", value)).FirstErr())
		}
	}
	node.CLI("replay", "b", "--to", "copy", "--create").Output(t)
	node.CLI("replay", "copy", "--to", "copy2", "--create").Output(t)
	path := filepath.Join(t.TempDir(), "people.txt")
	orFail(t, os.WriteFile(path, []byte("42\n43\n"), 0o600))
	erase := func(args string, status int, words ...string) string {
		t.Helper()
		got := node.CLI(strings.Fields("erase " + strings.ReplaceAll(args, "FILE", path))...).Run(t)
		for _, want := range words {
			if got.Status != status || !strings.Contains(got.Stdout+got.Stderr, want) {
				t.Errorf("%s: got %+v, want status %d and %q", args, got, status, want)
			}
		}
		return got.Stdout
	}
	erase("a --values FILE", 2, "requires --field")
	erase("a --keys FILE --field id", 2, "require --values")
	erase("a --values FILE --header id=42", 2, "only a name")
	erase("a --values FILE --field a[0]", 2, "all items")
	erase("a b --offsets FILE", 2, "one topic")
	erase("a b --keys FILE --key-encoding int --dry-run", 0, "4 records from 2 topics", "1 of 2 keys")
	erase("b a --values FILE --field id --dry-run", 1, "2 records from 2 topics", "a 0:2: it is not JSON",
		"b: The erasure does not reach the topics that replays have filled from this one: copy, copy2")
	erase("b a --values FILE --field id", 1, "topic a: 1 record cannot be decoded")
	erase("status", 0, "no erasures")

	var done view.Erasures
	orFail(t, json.Unmarshal([]byte(erase("b a --values FILE --field id --undecodable keep --wait -f json", 0, "done")), &done))
	if b, a := done.Erasures[0], done.Erasures[1]; a.Salt != b.Salt || a.Receipt.InputDigest != b.Receipt.InputDigest {
		t.Errorf("the erasures have different salts or digests: %+v", done)
	}
	receipt := erase("status "+done.Erasures[0].ID, 0, "2 values of the field id", "from this one: copy, copy2")
	if strings.Contains(receipt, "link") || strings.Contains(receipt, "object versions") {
		t.Errorf("the receipt has a limit that does not apply: %s", receipt)
	}
	if got := node.CLI("consume", "a", "-o", "start:end").Output(t); got != "{\"id\":1}\ntext\n" {
		t.Errorf("the topic has %q", got)
	}
}
