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
)

// screenDocuments are the requests and responses of the routes that the console uses.
func screenDocuments() []any {
	return []any{
		Overview{}, Topics{}, NewTopic{}, Topic{}, TopicGroups{}, TopicSettings{}, SettingsChange{}, TopicACLs{}, TopicLoss{},
		MorePartitions{}, Groups{}, Group{}, ResetPlan{}, Reset{}, History{}, TopicHistory{}, RestorePreview{}, Session{}, Login{},
		Users{}, UserChange{}, ACLs{}, ACLChange{}, ACLDecision{}, Quotas{}, Denials{},
		MessagesUpdate{}, NewMessage{}, Produced{}, Replay{}, ReplayUpdate{},
	}
}

// The pages about the screens have a table for each type that their documents are made of, with all of its fields.
func TestThePagesOfTheScreensListAllFields(t *testing.T) {
	var written []string
	line := regexp.MustCompile("(?m)^(?:\\*\\*(\\w+)\\*\\*.*|\\| `(\\w+)` \\| ([\\w\\[\\]]+) \\|.*)$")
	for _, name := range []string{"topics", "messages", "groups", "history", "access"} {
		page, err := os.ReadFile("../../docs/reference/" + name + "-api.md")
		if err != nil {
			t.Fatal(err)
		}
		table := ""
		for _, found := range line.FindAllStringSubmatch(string(page), -1) {
			if found[1] != "" {
				table = found[1]
			} else {
				written = append(written, fmt.Sprintf("%s.%s %s", table, found[2], found[3]))
			}
		}
	}
	var there []string
	for _, document := range screenDocuments() {
		kindOnPage(reflect.TypeOf(document), &there)
	}
	slices.Sort(written)
	slices.Sort(there)
	if diff := cmp.Diff(slices.Compact(there), written); diff != "" {
		t.Errorf("the pages do not list the fields of this package (-there +written):\n%s", diff)
	}
}

// kindOnPage is what a page calls a type. It notes the fields of the structs that it meets, but for the two that
// docs/reference/http-api.md explains.
func kindOnPage(t reflect.Type, fields *[]string) string {
	switch {
	case t.Kind() == reflect.Pointer:
		return kindOnPage(t.Elem(), fields)
	case t.Kind() == reflect.Slice:
		return kindOnPage(t.Elem(), fields) + "[]"
	case t.Kind() != reflect.Struct:
		return typeInJSON(t.Kind().String())
	case t == reflect.TypeFor[Page]() || t == reflect.TypeFor[Action]():
		return t.Name()
	}
	for _, field := range reflect.VisibleFields(t) {
		name, option, _ := strings.Cut(field.Tag.Get("json"), ",")
		kind := kindOnPage(field.Type, fields)
		if option == "string" {
			kind = "digits"
		}
		*fields = append(*fields, fmt.Sprintf("%s.%s %s", t.Name(), name, kind))
	}
	return t.Name()
}
