package registry

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/firnlog/firn/internal/schema/format"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

// Record is a record of _schemas. A nil value is a tombstone.
type Record struct{ Key, Value []byte }

// The values of the "keytype" field in the key of a _schemas record.
const (
	keySchema        = "SCHEMA"
	keyConfig        = "CONFIG"
	keyMode          = "MODE"
	keyDeleteSubject = "DELETE_SUBJECT"
	keyClearSubject  = "CLEAR_SUBJECT"
	keyContext       = "CONTEXT"
	keyNoop          = "NOOP"
)

// key is the decoded key of a _schemas record. An empty subject stands for the whole registry.
type key struct {
	Type    string `json:"keytype"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// decodeKey decodes a record's key. seq is its "seq" field, which Redpanda writes, or nil.
func decodeKey(data []byte) (_ key, seq *int64, err error) {
	var decoded struct {
		key
		Seq *int64 `json:"seq"`
	}
	err = json.Unmarshal(data, &decoded)
	decoded.Subject = subjectname.Resolve("", decoded.Subject)
	return decoded.key, decoded.Seq, err
}

// bytes encodes the key exactly as Confluent's registry does, because compaction compares keys byte by byte.
func (k key) bytes() []byte {
	if k.Type == keyNoop {
		return []byte(`{"keytype":"NOOP","magic":0}`)
	}
	spelled := struct {
		Type    string  `json:"keytype"`
		Subject *string `json:"subject"`
		Version int32   `json:"version,omitempty"`
		Magic   int     `json:"magic"`
	}{Type: k.Type, Version: k.Version}
	if k.Subject != "" {
		spelled.Subject = &k.Subject
	}
	if k.Type == keySchema {
		spelled.Magic = 1
	}
	return marshal(spelled)
}

func (k key) record(value any) Record { return Record{k.bytes(), marshal(value)} }

type schemaValue struct {
	Subject    string          `json:"subject"`
	Version    int32           `json:"version"`
	ID         *int32          `json:"id"`
	GUID       string          `json:"guid,omitempty"`
	Type       string          `json:"schemaType,omitempty"`
	References []Reference     `json:"references,omitempty"`
	Metadata   json.RawMessage `json:"metadata,omitempty"`
	RuleSet    json.RawMessage `json:"ruleSet,omitempty"`
	Text       string          `json:"schema"`
	Deleted    bool            `json:"deleted"`
	MD5        []byte          `json:"md5,omitempty"` // the GUID that Confluent computed before encrypting the metadata
}

// smallValue is the value of a _schemas record other than SCHEMA and CONFIG, such as MODE, DELETE_SUBJECT or NOOP.
type smallValue struct {
	Subject   string `json:"subject,omitempty"`
	Mode      string `json:"mode,omitempty"`
	Version   int32  `json:"version,omitempty"`
	HighestID int32  `json:"highestId,omitempty"`
}

type configValue struct {
	Subject string `json:"subject,omitempty"`
	Config
}

func (v *Version) key() key { return key{keySchema, v.Subject, v.Number} }

func (v *Version) record() Record {
	value := schemaValue{
		v.Subject, v.Number, &v.ID, v.guid, v.Type, v.References, v.Metadata, v.RuleSet, v.Text, v.Deleted, nil,
	}
	if v.Type == format.Avro {
		value.Type = ""
	}
	return v.key().record(value)
}

// decodeVersion decodes the value of a SCHEMA record. It returns nil if the key or value is invalid.
func decodeVersion(k key, data []byte) *Version {
	var value schemaValue
	context, name := subjectname.Split(k.Subject)
	if !value.decode(data) || value.ID == nil || name == "" || k.Version < 1 {
		return nil
	}
	v := &Version{
		Schema: Schema{
			cmp.Or(value.Type, format.Avro), value.Text, value.References, value.Metadata, value.RuleSet, context,
		},
		Subject: k.Subject, Number: k.Version, ID: *value.ID, Deleted: value.Deleted, guid: strings.ToLower(value.GUID),
	}
	if v.guid == "" && len(value.MD5) == len(digest{}) {
		v.guid = digest(value.MD5).guid()
	} else if v.guid == "" && len(v.Metadata)+len(v.RuleSet) > 0 {
		v.guid = v.confluentGUID() // compute it before merge drops empty objects, which affect the GUID
	}
	v.Metadata, v.RuleSet = merge(v.Metadata), merge(v.RuleSet)
	return v
}
