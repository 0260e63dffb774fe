package registry

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func registerJSON(subject, text string, references ...Reference) Change {
	return Change{Operation: Register, Subject: subject, Schema: Schema{Type: "JSON", Text: text, References: references}}
}

func commitChange(t *testing.T, s *State, change Change) {
	t.Helper()
	decision, err := s.Decide(change, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, record := range decision.Records {
		s.Apply(record)
	}
}

func TestADraftSurvivesOnlyChangesOfOtherSubjects(t *testing.T) {
	reference := Reference{"b", "base", 1}
	for name, c := range map[string]struct {
		between Change
		id      int32 // 0 if the draft is stale
	}{
		"another schema elsewhere":  {registerJSON("other", `true`), 3},
		"the same schema elsewhere": {registerJSON("other", `{"$ref":"b"}`, reference), 2},
		"another subject's mode":    {Change{Operation: SetMode, Subject: "other", Mode: ReadOnly}, 2},
		"a version of the subject":  {between: registerJSON("own", `true`)},
		"its configuration":         {between: Change{Operation: SetConfig, Subject: "own", Config: Config{Level: "FULL"}}},
		"the global mode":           {between: Change{Operation: SetMode, Mode: ReadOnly}},
		"a deleted reference":       {between: Change{Operation: DeleteSubject, Subject: "base"}},
	} {
		s := NewState()
		commitChange(t, s, registerJSON("base", `{}`))
		draft := s.Draft(registerJSON("own", `{"$ref":"b"}`, reference))
		commitChange(t, s, c.between)
		if decision, err := draft.Decide(s, 0); decision.Result.ID != c.id || errors.Is(err, ErrStaleDraft) != (c.id == 0) {
			t.Errorf("%s: id %d, %v", name, decision.Result.ID, err)
		}
		if _, err := draft.Decide(NewState(), 0); !errors.Is(err, ErrStaleDraft) {
			t.Errorf("%s, with the state of another topic: %v", name, err)
		}
		draft.Close()
		if len(s.drafts) > 0 {
			t.Errorf("%s: a closed draft is kept", name)
		}
	}
}

func TestTheDecisionOfADraftParsesNothing(t *testing.T) {
	s := NewState()
	large := func(n int) Change {
		return registerJSON("a", fmt.Sprintf(`{"title":"%d","allOf":[%s{}]}`, n, strings.Repeat("{},", 1000)))
	}
	commitChange(t, s, large(1))
	draft := s.Draft(large(2))
	defer draft.Close()
	if n := testing.AllocsPerRun(1, func() {
		if decision, err := draft.Decide(s, 0); decision.Result.ID != 2 {
			t.Error(err)
		}
	}); n > 200 {
		t.Errorf("%v allocations while other changes wait", n)
	}
}

func TestStoredSchemasBeyondTheLimitsAreStillFound(t *testing.T) {
	for limit, schema := range map[string]Schema{
		"256 KiB": {Type: "JSON", Text: `{}`, Metadata: []byte(`{"a":"` + strings.Repeat("x", maxRuleBytes) + `"}`)},
		"96 MiB":  {Type: "JSON", Text: `{"examples":[` + strings.Repeat("{},", 130_000) + `{}]}`},
	} {
		s, change := NewState(), Change{Operation: Register, Subject: "a", Schema: schema}
		if _, err := s.Decide(change, 0); err == nil || !strings.Contains(err.Error(), limit) || s.Memory("a", schema) != 0 {
			t.Errorf("a new schema beyond %s: %v", limit, err)
		}
		s.Apply((&Version{Schema: schema, Subject: "a", Number: 1, ID: 7}).record())
		if result, _ := s.Registered(change); result.ID != 7 || s.Memory("a", schema) == 0 {
			t.Errorf("a stored schema beyond %s has the id %d", limit, result.ID)
		}
	}
}

func TestASmallRequestCannotInheritLargeMetadata(t *testing.T) {
	s, first, second := NewState(), registerJSON("a", `{}`), registerJSON("a", `true`)
	first.Schema.Metadata = []byte(`{"a":"` + strings.Repeat("x", 2*maxInheritedBytes) + `"}`)
	commitChange(t, s, first)
	if _, found := s.Registered(registerJSON("a", `{}`)); !found {
		t.Error("a serializer does not find the version")
	}
	if _, err := s.Decide(second, 0); err == nil || !strings.Contains(err.Error(), "would inherit") {
		t.Errorf("got %v", err)
	}
	second.Schema.Metadata = first.Schema.Metadata
	commitChange(t, s, second)
}
