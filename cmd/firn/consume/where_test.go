package consume

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record/selector"
	"github.com/firnlog/firn/internal/query/where"
)

func TestFollowWarnsOfATypeErrorAfterAnUnknownFieldHasAppeared(t *testing.T) {
	var said strings.Builder
	s, err := selector.New(selector.Criteria{Where: "n > 1"}, selector.Options{})
	if err != nil {
		t.Fatal(err)
	}
	r := &Reading{follows: true, stderr: &said, query: queryFlags{selector: s, evaluator: s.Evaluator()}}
	for _, value := range []string{`{}`, `{"n":1}`, `{"n":"2"}`} {
		if _, err := r.query.choose(nil, kgo.StringRecord(value)); err != nil {
			t.Fatal(err)
		}
		r.warnOfProblems()
	}
	if !strings.Contains(said.String(), "type error") {
		t.Errorf("said %q", said.String())
	}
}

// The group would lose the record, since a share consumer accepts whatever it has printed.
func TestAShareConsumerDoesNotPrintTheFieldsOfAnUndecodableRecord(t *testing.T) {
	cmd, c := &cobra.Command{}, &Request{membershipFlags: membershipFlags{share: "workers"}}
	c.query.addFlags(cmd.Flags())
	if err := cmd.ParseFlags([]string{"--fields", "n"}); err != nil {
		t.Fatal(err)
	}
	if err := c.checkQuery(cmd); err != nil {
		t.Fatal(err)
	}
	if line, err := c.query.output("")(nil, nil, kgo.StringRecord("text")); !where.IsMismatch(err) {
		t.Errorf("printed %q: %v", line, err)
	}
}
