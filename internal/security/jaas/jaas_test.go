package jaas

import (
	"maps"
	"strings"
	"testing"
)

func TestParseReadsWhatJavaReads(t *testing.T) {
	for text, want := range map[string]map[string]string{
		`a.B required;`: {},
		"a.B REQUIRED\n username = \"x\"\tuser_a-b=bare ; ": {"username": "x", "user_a-b": "bare"},
		`a.B optional p='a"b;=' q="" "user_a b"="//ü";`:     {"p": `a"b;=`, "q": "", "user_a b": "//ü"},
		`a.B required p="\"\\\n\101\477\q";`:                {"p": "\"\\\nA'7q"},
		"/* x=1 */ a.B required // y=2\n z=3; // the end":   {"z": "3"},
	} {
		if got, err := Parse(text); err != nil || got.Module != "a.B" || !maps.Equal(got.Options, want) {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}

func TestParseSaysWhereAndNeverWhat(t *testing.T) {
	for text, want := range map[string]string{
		``:                                   "login module is expected at character 1",
		`B p="secret";`:                      "required is expected at character 3",
		`B required p="secret"`:              "closing ;",
		`B required p="secret;\`:             "quotes is expected at character 14",
		`B required p=my secret;`:            "= is expected",
		`B required; C required p="secret";`: "one login module",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}
