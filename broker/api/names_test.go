package api

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

func TestAListedNameLeadsBackToItsGroup(t *testing.T) {
	for _, name := range []string{"café", "caf\xe9", "caf\xe9\xa0bar"} {
		listed := listedName(name)
		found := firstThatReads(listed, func(visit func(string)) error { visit(name); return nil })
		if !utf8.ValidString(listed) || found != name || kafka.CoordinatorPartition(listed, 50) != kafka.CoordinatorPartition(name, 50) {
			t.Errorf("%q is listed as %q, which finds %q", name, listed, found)
		}
	}
}

func TestALongListedNameFitsIntoAResponse(t *testing.T) {
	name := strings.Repeat("\xe9", 11_000)
	sent := kmsg.ListGroupsResponse{Groups: []kmsg.ListGroupsResponseGroup{{Group: listedName(name)}, {Group: "other"}}}
	var got kmsg.ListGroupsResponse
	if err := got.ReadFrom(sent.AppendTo(nil)); err != nil || got.Groups[1].Group != "other" || !utf8.ValidString(got.Groups[0].Group) {
		t.Errorf("a list with a name of %d bytes cannot be read: %v", len(sent.Groups[0].Group), err)
	}
}
