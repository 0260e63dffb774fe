package kafka

import "testing"

func TestTextIsWhatJavaReads(t *testing.T) {
	for name, want := range map[string]string{
		"":                  "",
		"café \uFFFD 😀":     "café \uFFFD 😀",
		"caf\xe9":           "caf\uFFFD",
		"\xe9t\xe9":         "\uFFFDt\uFFFD",
		"\xe9\xe9":          "\uFFFD\uFFFD",
		"\xe2\x82":          "\uFFFD",  // of €
		"\xe2\x82a":         "\uFFFDa", // of €
		"\xf0\x9f\x98a":     "\uFFFDa", // of 😀
		"\xff\xc0\xaf":      "\uFFFD\uFFFD\uFFFD",
		"\xed\xa0\x80":      "\uFFFD", // half of a pair of surrogates
		"\x80\x81":          "\uFFFD\uFFFD",
		"\xf4\x90\x80\x80z": "\uFFFD\uFFFD\uFFFD\uFFFDz", // beyond the last character
	} {
		if got := Text(name); got != want {
			t.Errorf("Text(%q) is %+q, want %+q", name, got, want)
		}
	}
}
