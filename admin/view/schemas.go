package view

// PathSchemas is the path of the subjects in the cluster's own schema registry.
const PathSchemas = "/api/v1/schemas"

// Subjects is a page of the registry's subjects.
type Subjects struct {
	Subjects []SchemaVersion `json:"subjects"` // the latest version of each subject
	Page     Page            `json:"page"`
}

// SchemaVersion is a version of a subject.
type SchemaVersion struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	ID      int32  `json:"id"`
	Type    string `json:"type"`    // `AVRO`, `PROTOBUF` or `JSON`
	Deleted bool   `json:"deleted"` // whether the version is soft-deleted
}

// Subject is a subject with its versions, the schema of the selected version, and optionally a second schema to compare
// it with.
type Subject struct {
	Topic         string          `json:"topic,omitempty"` // the subject's topic, if it exists
	Compatibility string          `json:"compatibility"`
	Mode          string          `json:"mode"`
	Versions      []SchemaVersion `json:"versions"` // newest first
	Schema        SchemaText      `json:"schema"`
	Compared      *SchemaText     `json:"compared,omitempty"`
}

// SchemaText is the schema of a version.
type SchemaText struct {
	Version    int32             `json:"version"`
	GUID       string            `json:"guid"`
	Text       string            `json:"text"` // the schema, indented for display
	References []SchemaReference `json:"references"`
}

// SchemaReference is a reference from a schema to a version of another subject.
type SchemaReference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}
