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
	"github.com/firnlog/firn/internal/clientconfig"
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
