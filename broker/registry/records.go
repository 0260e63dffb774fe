package registry

import (
	"cmp"
	"encoding/json"

	"github.com/firnlog/firn/internal/schema/format"
)

// Record is a record of _schemas. A nil value is a tombstone.
type Record struct{ Key, Value []byte }

// The types of keys.
const (
	keySchema        = "SCHEMA"
	keyConfig        = "CONFIG"
	keyMode          = "MODE"
	keyDeleteSubject = "DELETE_SUBJECT"
	keyClearSubject  = "CLEAR_SUBJECT"
	keyNoop          = "NOOP"
)

// key is a decoded key. An empty subject stands for the whole registry.
type key struct {
	Type    string `json:"keytype"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// bytes returns the key as Confluent's registry spells it. Compaction compares these bytes.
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
}

// smallValue is the value of a MODE, DELETE_SUBJECT or NOOP record.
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
		v.Subject, v.Number, &v.ID, v.guid, v.Type, v.References, v.Metadata, v.RuleSet, v.Text, v.Deleted,
	}
	if v.Type == format.Avro {
		value.Type = ""
	}
	return v.key().record(value)
}

// decodeVersion returns nil for an invalid value.
func decodeVersion(k key, data []byte) *Version {
	var value schemaValue
	if !value.decode(data) || value.ID == nil || k.Subject == "" || k.Version < 1 {
		return nil
	}
	return &Version{
		Schema: Schema{
			cmp.Or(value.Type, format.Avro), value.Text, value.References, merge(value.Metadata), merge(value.RuleSet),
		},
		Subject: k.Subject, Number: k.Version, ID: *value.ID, Deleted: value.Deleted, guid: value.GUID,
	}
}
