package properties

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/magiconair/properties"
	"golang.org/x/text/encoding/charmap"

	"github.com/firnlog/firn/internal/textfile"
)

// Entry is one property.
type Entry struct {
	Name, Value string
	Origin      string // file and line, for messages
}

// Parse returns the properties in data, in order. name is the file name for messages. ${…} is not expanded. Invalid
// UTF-8 is read as Latin-1, as in Java.
func Parse(name string, data []byte) ([]Entry, error) {
	text := textfile.Decode(data)
	if !utf8.Valid(text) {
		text, _ = charmap.ISO8859_1.NewDecoder().Bytes(text) // every byte is a character
	}
	if err := textfile.Check(text); err != nil {
		return nil, fmt.Errorf("%s %w", name, err)
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	var entries []Entry
	for line := range logicalLines(text) {
		origin := fmt.Sprintf("%s line %d", name, line.number)
		parsed, err := loader.LoadBytes(line.text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", origin, err)
		}
		for _, key := range parsed.Keys() {
			value, _ := parsed.Get(key)
			entries = append(entries, Entry{Name: key, Value: value, Origin: origin})
		}
	}
	if err := checkLineBreaks(entries); err != nil {
		return nil, err
	}
	return entries, nil
}

// NameOfVariable converts the name of an environment variable to a property name, as Kafka's Docker image does: letters
// are lowercased, _ becomes a dot, __ an underscore, and ___ a hyphen.
func NameOfVariable(variable string) string {
	name := strings.ReplaceAll(strings.ToLower(variable), "_", ".")
	return strings.ReplaceAll(strings.ReplaceAll(name, "...", "-"), "..", "_")
}

type logicalLine struct {
	number int
	text   []byte
}

// logicalLines yields the lines of a properties file, joined with their continuations. A line continues if it ends in
// an odd number of backslashes and is not a comment.
func logicalLines(data []byte) func(yield func(logicalLine) bool) {
	return func(yield func(logicalLine) bool) {
		data = bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n"))
		lines := bytes.Split(bytes.ReplaceAll(data, []byte("\r"), []byte("\n")), []byte("\n"))
		for i := 0; i < len(lines); i++ {
			line := logicalLine{number: i + 1, text: lines[i]}
			trimmed := bytes.TrimLeft(line.text, " \t\f")
			if len(trimmed) == 0 || trimmed[0] == '#' || trimmed[0] == '!' {
				continue
			}
			for continues(lines[i]) && i+1 < len(lines) {
				i++
				line.text = slices.Concat(line.text, []byte("\n"), lines[i])
			}
			if !yield(line) {
				return
			}
		}
	}
}

func continues(line []byte) bool {
	return (len(line)-len(bytes.TrimRight(line, `\`)))%2 == 1
}
