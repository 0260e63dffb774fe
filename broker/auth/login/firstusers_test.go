package login

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/vfs"
)

func TestTheFileOfFirstUsersIsGolden(t *testing.T) {
	golden, err := os.ReadFile("testdata/first-users-v1.golden")
	must(t, err)
	want := []access.Credential{{
		User: "a", Mechanism: access.ScramSHA256, Iterations: 4096, Salt: []byte("salt"),
		StoredKey: bytes.Repeat([]byte{1}, 32), ServerKey: bytes.Repeat([]byte{2}, 32),
	}}
	fsys := vfs.NewMem()
	must(t, AddFirstUsers(fsys, "data", credentialsOf(t, "a", "replaced", access.ScramSHA256)))
	must(t, AddFirstUsers(fsys, "data", want))
	if written, err := vfs.ReadFile(fsys, "data/"+FirstUsersName); !bytes.Equal(written, golden) {
		t.Errorf("written: %s, %v", written, err)
	}
	if got, err := ReadFirstUsers(fsys, "data"); !reflect.DeepEqual(got, want) {
		t.Errorf("read: %v, %v", got, err)
	}
	for good, bad := range map[string]string{`"version": 1`: `"version": 2`, "256": "512", "SCRAM": "CRAM", "]": ""} {
		if _, err := decodeFirstUsers(bytes.Replace(golden, []byte(good), []byte(bad), 1)); err == nil {
			t.Errorf("taken with %q for %q", bad, good)
		}
	}
}

func TestUsersOfAListLogIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		salted, err := pbkdf2.Key(sha256.New, "pw", []byte("salt"), 8192, sha256.Size)
		must(t, err)
		users, err := ParseUserList("# first users\r\n\r\na:p:w \r\nSCRAM-SHA-512=[name=b,password=p=w]]\n" +
			`SCRAM-SHA-256=[password="p,w",name="c"]` + "\n" +
			`SCRAM-SHA-256=[name=d,iterations=8192,salt="c2FsdA==",saltedpassword="` + base64.StdEncoding.EncodeToString(salted) + `"]`)
		must(t, err)
		d := newDoor(t, nil, byPassword(), users...)
		for _, client := range []Client{
			{ScramSHA256, "a", "p:w "}, {ScramSHA512, "a", "p:w "}, {ScramSHA512, "b", "p=w]"}, {ScramSHA256, "c", "p,w"},
			{ScramSHA256, "d", "pw"},
		} {
			if _, _, err := d.connect(client); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestMistakesInAListOfUsersAreToldWithoutItsText(t *testing.T) {
	for text, want := range map[string]string{
		"": "no NAME:PASSWORD line", "\nsecret": "line 2: expected NAME:PASSWORD", "a:": "empty", ":secret": "user name",
		"a\x00:\x00p\x00": "line 1 is not UTF-8", "# caf\xe9\na:secret\xe9": "line 2 is not UTF-8",
		"SCRAM-SHA-1=[name=a,password=secret]":                         "SCRAM-SHA-512",
		"SCRAM-SHA-256=[name=a,password=my,secret]":                    "quotes",
		"SCRAM-SHA-256=[name=a,password=secret,iterations=2000000000]": "4096 to 16384",
		"SCRAM-SHA-256=[name=a,saltedpassword=secret]":                 "requires salt",
	} {
		if _, err := ParseUserList(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}
