package schema

import (
	"context"
	"errors"
)

// Latest stands for the highest version of a subject that is not deleted.
const Latest = -1

// The errors of a Source, for errors.Is.
var (
	// ErrNotFound means that the registry has no such id, subject or version.
	ErrNotFound = errors.New("it was not found in the registry")
	// ErrUnavailable means that the registry is down or rejects the caller. The schema may well exist.
	ErrUnavailable = errors.New("the registry is unavailable")
	// ErrForbidden means that the registry denies access to this schema, though possibly not to others. Such an error also
	// matches ErrUnavailable.
	ErrForbidden = errors.New("the registry denies access")
	// ErrAmbiguous means that a record's schema id matches several different schemas in firn's registry.
	ErrAmbiguous = errors.New("the registry has different schemas with this id; if they are in different contexts, " +
		"append /contexts/NAME to its URL; if a version was overwritten, delete it permanently and import the right one")
	// ErrLogin means that the credentials are missing or wrong. It is returned together with ErrUnavailable.
	ErrLogin = errors.New("authentication failed")
)

// Source reads schemas from a registry. Its results include soft-deleted versions, because existing records may still
// use them.
type Source interface {
	// Schema returns at least the type, text and references of a schema.
	Schema(ctx context.Context, id ID) (Stored, error)
	// Subjects returns the subjects under which a schema is registered.
	Subjects(ctx context.Context, id ID) ([]string, error)
	// Versions returns the versions of a subject in ascending order.
	Versions(ctx context.Context, subject string) ([]int, error)
	// Version returns one version of a subject. version may be Latest.
	Version(ctx context.Context, subject string, version int) (Stored, error)
}

// Stored is a schema in a registry, with the JSON names of the REST API.
type Stored struct {
	Subject    string      `json:"subject,omitempty"`
	Version    int         `json:"version,omitempty"`
	ID         int32       `json:"id,omitempty"`
	GUID       string      `json:"guid,omitempty"`
	Type       string      `json:"schemaType,omitempty"` // AVRO, PROTOBUF or JSON; empty means AVRO
	Text       string      `json:"schema"`
	References []Reference `json:"references,omitempty"`

	// Only Source.Version of the cluster's own registry sets the fields below.

	GUIDs []string `json:"guids,omitempty"` // all GUIDs by which records may refer to this schema
	// OtherSubjects lists the subjects in other contexts that have the same name as Subject.
	OtherSubjects []string `json:"otherSubjects,omitempty"`
}

// Reference identifies another schema that a schema depends on, by subject and version. Name is the name used in the
// referring schema: an Avro type, a Protobuf import or the URL in a $ref.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}
