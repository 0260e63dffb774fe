package view

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/firnlog/firn/internal/released"
)

// documents are what the HTTP API answers with and takes, field by field.
func documents() map[string]string {
	fields := map[string]string{}
	for name, document := range map[string]any{
		"GET /api/v1/compaction/{topic}": TopicCompaction{}, "POST /api/v1/pins takes": PinRequest{},
		"POST /api/v1/pins": Pin{}, "GET /api/v1/pins": Pins{}, "GET /api/v1/tier": TierStatus{},
		"GET /api/v1/tier/{topic}": TierObjects{}, "GET /api/v1/verify": Verification{}, "GET /api/v1/garbage": Garbage{},
		"an error": Error{}, "GET /api/v1/health": Health{},
	} {
		released.JSONFields(name+" ", reflect.TypeOf(document), fields)
	}
	return fields
}

// Scripts read these documents.
func TestFieldsOfReleasedDocumentsStay(t *testing.T) {
	fields := documents()
	for _, document := range append(screenDocuments(), Done{}) {
		kind := reflect.TypeOf(document)
		released.JSONFields(kind.Name()+" ", kind, fields)
	}
	released.Check(t, "http-json", fields)
}

// docs/reference/http-api.md has a table for each document, with all of its fields.
func TestThePageListsAllFields(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/http-api.md")
	if err != nil {
		t.Fatal(err)
	}
	var written, there []string
	document := ""
	line := regexp.MustCompile("(?m)^(?:\\*\\*(.+)\\*\\*|\\| `([^`]+)` \\| (\\w+) \\|.*)$")
	for _, found := range line.FindAllStringSubmatch(string(page), -1) {
		if found[1] != "" {
			document = found[1]
			continue
		}
		written = append(written, fmt.Sprintf("%s .%s %s", document, found[2], found[3]))
	}
	for name, kind := range documents() {
		there = append(there, strings.TrimSuffix(name, bytesOf(kind))+" "+typeInJSON(kind))
	}
	slices.Sort(written)
	slices.Sort(there)
	if diff := cmp.Diff(there, written); diff != "" {
		t.Errorf("docs/reference/http-api.md does not list the fields of this package (-there +written):\n%s", diff)
	}
}

// bytesOf is what a name ends with if its value is a list of bytes, which is one text in JSON.
func bytesOf(kind string) string {
	if kind == "uint8" {
		return "[]"
	}
	return ""
}

// typeInJSON is what a reader finds where Go has a value of a kind.
func typeInJSON(kind string) string {
	switch kind {
	case "string", "uint8":
		return "string"
	case "bool":
		return "boolean"
	case "map":
		return "object"
	default:
		return "number"
	}
}
