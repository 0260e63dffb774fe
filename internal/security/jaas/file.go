package jaas

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/properties"
	"github.com/firnlog/firn/internal/textfile"
)

// File holds the login modules of each section of a JAAS file, such as KafkaServer.
type File map[string][]Entry

// FileIn returns the JAAS file that KAFKA_OPTS names in an environment, or "".
func FileIn(environ []string) (name string) {
	for _, variable := range environ {
		options, found := strings.CutPrefix(variable, "KAFKA_OPTS=")
		if !found {
			continue
		}
		for option := range strings.FieldsSeq(strings.NewReplacer(`"`, "", "'", "").Replace(options)) {
			if value, found := strings.CutPrefix(option, "-Djava.security.auth.login.config="); found {
				// Java also accepts "==" before the path, and a file: URL.
				name = strings.TrimPrefix(strings.TrimPrefix(strings.TrimPrefix(value, "="), "file://"), "file:")
			}
		}
	}
	return name
}

// ReadFile reads a JAAS file.
func ReadFile(name string) (File, error) {
	text, err := properties.ReadSecret(name)
	if err != nil {
		return nil, fmt.Errorf("read the JAAS file: %w", err)
	}
	file, err := parseFile(text)
	if err != nil {
		return nil, fmt.Errorf("JAAS file %s: %w", name, cmp.Or(textfile.Check([]byte(text)), err))
	}
	return file, nil
}

func parseFile(text string) (File, error) {
	s, file := scanner{text: text, inFile: true}, File{}
	for s.skip(); s.position < len(text); s.skip() {
		section, ok := s.word()
		if _, twice := file[section]; !ok || twice || !s.take('{') {
			return nil, s.expected("the name of a new section, and {,")
		}
		file[section] = nil
		for !s.take('}') {
			entry, err := s.entry()
			if err != nil {
				return nil, err
			}
			file[section] = append(file[section], entry)
		}
		if !s.take(';') {
			return nil, s.expected("; after }")
		}
	}
	return file, nil
}

// For returns the entry in a JAAS section whose login module matches a SASL mechanism. Except for OAUTHBEARER, it falls
// back to the first entry with a username option. It returns the zero Entry if there is none.
func For(section []Entry, mechanism string) Entry {
	family, _, _ := strings.Cut(strings.ToLower(mechanism), "-")
	at := slices.IndexFunc(section, func(e Entry) bool {
		return strings.HasSuffix(strings.ToLower(e.Module), "."+family+"loginmodule")
	})
	if at < 0 && family != "oauthbearer" { // Java's PLAIN and SCRAM use the name and the password of any module
		at = slices.IndexFunc(section, func(e Entry) bool { return e.Options["username"] != "" })
	}
	if at < 0 {
		return Entry{}
	}
	return section[at]
}
