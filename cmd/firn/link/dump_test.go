package link

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// The file is the output of Kafka 4.4's tool for a log, and then for a snapshot at offset 18. After that offset, orders
// got a new password with 8192 iterations, and retired was deleted.
func TestADumpYieldsTheCurrentUsers(t *testing.T) {
	data, err := os.ReadFile("testdata/kafka-4.4-metadata.txt")
	if err != nil {
		t.Fatal(err)
	}
	dump := string(data)
	log, snapshot := dump[:strings.LastIndex(dump, "Dumping")], dump[strings.LastIndex(dump, "Dumping"):]
	from := func(offset int) string {
		return fmt.Sprintln("Log starting offset:", offset) + log[strings.Index(log, fmt.Sprintf("| offset: %d ", offset)):]
	}
	before := func(text string, offset int) string {
		return text[:strings.Index(text, fmt.Sprintf("| offset: %d ", offset))]
	}
	filtered := func(text string) string {
		return strings.Join(regexp.MustCompile(`.*SCRAM.*\n`).FindAllString(text, -1), "")
	}
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(dump, "\n", "\r\n"))
	const current = "[büro SCRAM-SHA-512 4096 orders SCRAM-SHA-256 8192]"
	for name, c := range map[string]struct{ text, want string }{
		"as dumped":       {dump, current},
		"snapshot first":  {snapshot + log, current},
		"only the log":    {log, current},
		"truncated log":   {from(18) + snapshot, current},
		"filtered log":    {filtered(log), current},
		"PowerShell":      {utf16, current},
		"no snapshot":     {from(18), "lacks offsets 0 to 17"},
		"missing segment": {snapshot + from(21), "lacks offsets 18 to 20"},
		"filtered files":  {filtered(dump), "line 6 is out of order"},
		"wrapped lines":   {strings.ReplaceAll(dump, `"storedKey"`, "\n\"storedKey\""), "incomplete SCRAM record"},
		"Latin-1":         {strings.ReplaceAll(dump, "ü", "\xfc"), "UTF-8"},
		"ASCII locale":    {strings.ReplaceAll(dump, "ü", "?"), "LC_ALL"},
		"the log itself":  {"\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x5e", "binary file"},
		"cut in a line":   {snapshot + before(log, 19) + "| offset: 19 CreateTime: 17", "truncated"},
		"cut in a batch":  {before(log, 9), "truncated"},
		"cut snapshot":    {log + snapshot[:strings.LastIndex(snapshot, "baseOffset")], "truncated"},
		"cut at a file":   {log + "Dumping 00000000000000000023.log\n", "truncated"},
		"only a snapshot": {snapshot, "truncated"},
		"log ends early":  {snapshot + log[:strings.Index(log, "baseOffset: 15 ")], "truncated"},
		"no last newline": {strings.TrimSpace(dump), current},
		"empty":           {"", "no SCRAM users"},
	} {
		credentials, err := readDump(strings.NewReader(c.text))
		var users []any
		for _, c := range credentials {
			users = append(users, c.User, c.Mechanism, c.Iterations)
		}
		if got := fmt.Sprint(users, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// The bootstrap snapshot is dumped first, and has the passwords with which the cluster was formatted.
func TestADumpThatEndsAfterTheBootstrapSnapshotIsRejected(t *testing.T) {
	data, err := os.ReadFile("testdata/kafka-4.4-metadata.txt")
	if err != nil {
		t.Fatal(err)
	}
	log, rest, _ := strings.Cut(string(data), "Dumping 00000000000000000018")
	bootstrap := "Dumping 00000000000000000000-0000000000.checkpoint\nKRaft bootstrap snapshot\n" +
		rest[strings.Index(rest, "baseOffset"):]
	if users, err := readDump(strings.NewReader(bootstrap + log)); err != nil || len(users) != 2 {
		t.Errorf("the whole dump has %d users: %v", len(users), err)
	}
	for _, text := range []string{bootstrap, bootstrap + log[:strings.Index(log, "baseOffset")]} {
		if users, err := readDump(strings.NewReader(text)); !errors.Is(err, errTruncated) {
			t.Errorf("a dump without records of the log has %d users: %v", len(users), err)
		}
	}
}

// The pattern 0* also selects the indexes of the segments.
func TestACompleteDumpMayEndWithAnIndexFile(t *testing.T) {
	data, err := os.ReadFile("testdata/kafka-4.4-metadata.txt")
	if err != nil {
		t.Fatal(err)
	}
	const index = "Dumping 00000000000000000000.timeindex\ntimestamp: 1798373883264 offset: 22\n"
	if users, err := readDump(strings.NewReader(string(data) + index)); err != nil || len(users) != 2 {
		t.Errorf("got %d users: %v", len(users), err)
	}
}
