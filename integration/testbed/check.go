package testbed

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Must ends the test on an error.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Outcome holds the results of a call.
type Outcome[T any] struct {
	value T
	err   error
}

// Try wraps the results of a call for OrFail.
func Try[T any](value T, err error) Outcome[T] { return Outcome[T]{value, err} }

// OrFail returns the value, or ends the test on an error.
func (o Outcome[T]) OrFail(t testing.TB) T {
	t.Helper()
	Must(t, o.err)
	return o.value
}

// ExpectEqual reports the difference between two values.
func ExpectEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// ExpectWords checks that a text contains all the words.
func ExpectWords(t *testing.T, text string, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("no %q in: %s", word, text)
		}
	}
}

// explained returns the error of a code, with the broker's message.
func explained(code int16, message *string) error {
	if code == 0 || message == nil {
		return kerr.ErrorForCode(code)
	}
	return fmt.Errorf("%s: %w", *message, kerr.ErrorForCode(code))
}
