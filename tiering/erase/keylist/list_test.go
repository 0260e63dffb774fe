package keylist

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"
)

func mustRead(t testing.TB, format Format, file string) *List {
	t.Helper()
	list, proof, err := Read(strings.NewReader(file), format, nil)
	if err == nil {
		list, err = Decode(list.Encode())
	}
	if err != nil || proof.Digest != fmt.Sprintf("%x", sha256.Sum256([]byte(proof.Salt+file))) {
		t.Fatalf("%.40q has the proof %+v: %v", file, proof, err)
	}
	return list
}

func has(l *List, key string) bool {
	_, found := l.Find(0, 0, []byte(key))
	return found
}

func TestFilesAreReadAsPeopleSaveThem(t *testing.T) {
	for file, format := range map[string]Format{
		"a\n ?>\na": Text, "\ufeffa\r\n\r\n\ufeff ?>\r\n": Text, "\xff\xfea\x00\r\x00\n\x00 \x00?\x00>\x00": Text,
		"61\r\n 203F3e \n": Hex, "YQ==\nID8+": Base64, "YQ\nID8-": Base64,
	} {
		if l := mustRead(t, format, file); l.Len() != 2 || !has(l, "a") || !has(l, " ?>") || has(l, "?>") || has(l, "") {
			t.Errorf("%q is read wrongly", file)
		}
	}
}

func TestErrorsNameTheLineButNotTheKey(t *testing.T) {
	for _, c := range []struct {
		format     Format
		file, want string
	}{
		{Hex, "00\nsecret", "line 2"}, {Base64, "secret!", "base64"}, {Offsets, "secret", "partition:offset"},
		{Offsets, "0:-1", "partition:offset"}, {Text, "secret\xe9", "UTF-8"}, {Text, "s\x00e\x00", "UTF-8"},
		{Text, "secret\rother\r", "carriage return"}, {Text, "\n\r\n", "empty"}, {"rot13", "secret", "unknown"},
		{Text, "secret\n \t\n", "only white space"}, {Text, "\xff\xfes\x00e", "U+FFFD"}, {Text, "secret\ufffd", "U+FFFD"},
		{Text, strings.Repeat("secret", maxLineBytes/5), "longer"},
		{Offsets, strings.Repeat("0:0\n", MaxEntries+1), "split the file"},
	} {
		_, _, err := Read(strings.NewReader(c.file), c.format, nil)
		if text := fmt.Sprint(err); !strings.Contains(text, c.want) || strings.Contains(text, "secret") {
			t.Errorf("%.20q as %s: %v", c.file, c.format, err)
		}
	}
}

func TestAMillionKeysTakeSixteenBytesEach(t *testing.T) {
	var file []byte
	for i := range 1_000_000 {
		file = fmt.Appendln(file, "user", 2*i)
	}
	l := mustRead(t, Text, string(file))
	if encoded := l.Encode(); len(encoded) != 16_000_034 || bytes.Contains(encoded, []byte("user 10")) {
		t.Errorf("the list has %d bytes, or a key", len(encoded))
	}
	for i := 0; i < 2_000_000; i += 97 {
		if has(l, fmt.Sprint("user ", i)) != (i%2 == 0) {
			t.Fatalf("wrong result for key %d", i)
		}
	}
	if key := []byte("user 2"); testing.AllocsPerRun(10, func() { l.Find(0, 0, key) }) > 0 {
		t.Error("a lookup allocates")
	}
}

func TestOffsetsSelectRanges(t *testing.T) {
	l := mustRead(t, Offsets, "1:10\n2:0")
	if !l.MayMatch(1, 10, 11) || l.MayMatch(1, 0, 10) || l.MayMatch(1, 11, 99) || l.MayMatch(0, 0, 99) {
		t.Error("wrong ranges")
	}
}

func TestAStoredListStaysReadableAndDamageIsDetected(t *testing.T) {
	stored, _ := hex.DecodeString("4649524e4b4559530100000102030405060708090a0b0c0d0e0f00000001b46008fd2fb1aab114d3536f7d66b0a13b3b80c5a20faf6eea7dd2a357f281e4bf271d75")
	l, err := Decode(stored)
	if err != nil || !has(l, "a") || has(l, "b") || !l.HasAlias([]byte("b")) || !bytes.Equal(l.Encode(), stored) {
		t.Fatalf("the list is read wrongly: %v", err)
	}
	for i := range stored {
		damaged := bytes.Clone(stored)
		damaged[i] ^= 1
		_, flipErr := Decode(damaged)
		if _, cutErr := Decode(stored[:i]); flipErr == nil || cutErr == nil {
			t.Errorf("damage at byte %d is accepted", i)
		}
	}
}

func TestPaddedKeysAreNoted(t *testing.T) {
	for file, want := range map[string]string{"a b\r\n{\"é\":1}": "[]", "a \n\"b\"\nc\u00a0\n\u200bd\ne;\nf": ": 5."} {
		if l, _, err := Read(strings.NewReader(file), Text, nil); err != nil || !strings.Contains(fmt.Sprint(l.Notes()), want) {
			t.Errorf("the notes of %q lack %q: %v", file, want, err)
		}
	}
}
