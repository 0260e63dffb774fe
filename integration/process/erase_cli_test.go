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
