//go:build integration

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/httpapi"
	"github.com/firnlog/firn/internal/security/clientconfig"
)

func TestTheConsoleShowsOnlyPermittedSchemas(t *testing.T) {
	s := startSecured(t, "firn.registry.listener=127.0.0.1:0")
	writeSchemas()
	writeFile("order.json", `{"cents":1}`)
	writeFile("secret.json", `{}`)
	for _, line := range []string{
		"user add alice", "topic create own", "acl add alice --operation read --topic own",
		"schema add own-value money.avsc", "schema add own-secret pay.proto",
		"produce own --schema own-value -i order.json", "produce own --schema own-secret -i secret.json",
	} {
		expect(t, 0, line)
	}
	expect(t, cli.ExitDenied, "consume own --decode"+s.properties("alice", "sasl.username=alice"), `{"cents":1}`, "offset 1")
	for _, c := range []struct{ user, path, want string }{
		{"admin", "schemas", `"total":2`},
		{"admin", "schemas/own-secret", "Payment"},
		{"admin", "messages/own/0/1", `"format":"protobuf"`},
		{"alice", "schemas", `"total":1`},
		{"alice", "schemas/own-value", `"topic":"own"`},
		{"alice", "schemas/own-value?compare=2", `no version "2"`},
		{"alice", "schemas/own-secret", "not authorized"},
		{"alice", "schemas/missing", "not authorized"},
		{"alice", "messages/own/0/0", `"format":"avro"`},
		{"alice", "messages/own/0/1", "no usable schema 2"},
	} {
		cfg, err := clientconfig.Load(c.user, nil)
		if err != nil {
			t.Fatal(err)
		}
		var document json.RawMessage
		client := httpapi.Client{Address: s.http, TLS: cfg.TLS, Authorization: cfg.Login.Authorization}
		err = client.Ask(t.Context(), http.MethodGet, "/api/v1/"+c.path, nil, &document)
		if got := fmt.Sprint(string(document), err); !strings.Contains(got, c.want) {
			t.Errorf("%s gets %s: %s; want %s", c.user, c.path, got, c.want)
		}
	}
}

func TestDecodingAndEncodingChangeNoValue(t *testing.T) {
	s := startRegistry(t)
	const fields = `"type":"record","fields":[{"name":"id","type":"int"}]}`
	writeFile("text.avsc", `"string"`)
	writeFile("events.avsc", `[{"name":"shop.Paid",`+fields+`,{"name":"shop.Refunded",`+fields+`]`)
	expect(t, 0, "schema add text text.avsc", "with id 1")
	expect(t, 0, "schema add events events.avsc")
	expect(t, 0, "topic create t copy latin rejected")
	t.Run("records with the same fields", func(t *testing.T) {
		s.ok(t, `{"shop.Refunded":{"id":3}}`, "produce t --schema events")
		s.ok(t, s.ok(t, "", "consume t --decode -f json"), "produce copy -f json")
		expect(t, 0, "consume copy -f %v{hex}", "00000000020206")
	})
	t.Run("a string that is not UTF-8", func(t *testing.T) {
		s.ok(t, "\x00\x00\x00\x00\x01\x02\xe9", "produce latin -f raw")
		expect(t, 1, "consume latin --decode -f %v{hex}", "000000000102e9", "not UTF-8")
	})
	for value, want := range map[string]string{`null`: "expected string", `"\ud83d"`: "unpaired surrogate"} {
		t.Run(want, func(t *testing.T) {
			writeFile("line", `{"value":`+value+`,"value_schema":{"id":1}}`)
			expect(t, 1, "produce rejected -f json -i line", want)
		})
	}
}
