package registry

import (
	"bytes"
	"crypto/md5"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"github.com/firnlog/firn/internal/schema/subjectname"
)

// Latest is the number that stands for a subject's newest version.
const Latest = -1

// Reference names a version that a schema imports.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// Schema is the content that a schema id identifies: type, text, references, metadata and rules.
type Schema struct {
	Type       string // format.Avro, format.Protobuf or format.JSON
	Text       string
	References []Reference
	// Metadata and RuleSet are each a JSON object or nil. The registry does not execute the rules, but some metadata
	// properties affect compatibility checks.
	Metadata, RuleSet json.RawMessage

	context string // the context prefix of its subjects, which also applies to unqualified references
}

// Version is a schema registered under a subject. It is immutable apart from its caches: a soft deletion replaces it
// with a copy.
type Version struct {
	Schema
	Subject    string
	Number, ID int32
	Deleted    bool

	guid      string
	printed   atomic.Pointer[printed]   // caches the result of State.printedOf
	served    atomic.Pointer[string]    // caches the result of State.Served, unless ServedAsStored
	footprint atomic.Pointer[footprint] // caches the result of State.footprintOf
}

// GUID returns the schema's globally unique id. Unlike the numeric id, it is normally derived from the schema's
// content, and so is the same in every registry.
func (v *Version) GUID() string { return v.guid }

func (v *Version) softDeleted() *Version {
	return &Version{Schema: v.Schema, Subject: v.Subject, Number: v.Number, ID: v.ID, Deleted: true, guid: v.guid}
}

// digest is the MD5 of a schema. Different schemas can have the same one.
type digest [md5.Size]byte

func (d digest) guid() string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", d[:4], d[4:6], d[6:8], d[8:10], d[10:])
}

func (s *Schema) digest() digest {
	data := s.appendDefinition(make([]byte, 0, 4096)) // on the stack for most schemas
	return md5.Sum(append(append(data, s.Metadata...), s.RuleSet...))
}

func (s *Schema) appendDefinition(data []byte) []byte {
	data = append(data, s.Text...)
	for _, ref := range s.References {
		data = binary.BigEndian.AppendUint32(append(append(data, ref.Name...), ref.Subject...), uint32(ref.Version))
	}
	return data
}

func (s *Schema) equal(other *Schema) bool {
	return s.Type == other.Type && s.Text == other.Text && slices.Equal(s.References, other.References) &&
		s.context == other.context && s.sameRules(other)
}

func (s *Schema) sameRules(other *Schema) bool {
	return bytes.Equal(s.Metadata, other.Metadata) && bytes.Equal(s.RuleSet, other.RuleSet)
}

// maxSubjectBytes limits the length of a subject. It is enough for a topic name followed by a fully qualified record
// name.
const maxSubjectBytes = 1024

// ParseSubject validates a subject, and returns it without the prefix of the default context.
func ParseSubject(subject string) (string, error) {
	subject = subjectname.Resolve("", subject)
	switch {
	case len(subject) > maxSubjectBytes:
		return "", Errorf(InvalidSubject, "A subject can have at most %d bytes.", maxSubjectBytes)
	case strings.HasPrefix(subject, ":.:"):
		return "", Errorf(InvalidSubject, "The subject %q is invalid: name only one context.", subject)
	case !utf8.ValidString(subject) || strings.ContainsFunc(subject, unicode.IsControl):
		return "", Errorf(InvalidSubject, "The subject %q is invalid: use UTF-8 without control characters.", subject)
	}
	return subject, nil
}
