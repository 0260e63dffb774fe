package settings

import (
	"slices"
	"strings"
)

// Type is the type of a setting's value. Its values are the config type codes of DescribeConfigs.
type Type int8

// The types of Kafka's settings.
const (
	Boolean  Type = 1
	String   Type = 2
	Int      Type = 3
	Short    Type = 4
	Long     Type = 5
	Double   Type = 6
	List     Type = 7
	Class    Type = 8
	Password Type = 9
)

// String returns Kafka's name for the type.
func (t Type) String() string {
	names := [...]string{"UNKNOWN", "BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST", "CLASS", "PASSWORD"}
	if t < 0 || int(t) >= len(names) {
		return names[0]
	}
	return names[t]
}

// Effect describes whether firn honors, ignores or rejects a setting.
type Effect int8

const (
	// Acts means that firn honors the setting.
	Acts Effect = iota
	// Later means that the feature is not implemented yet. The setting is accepted and listed at startup.
	Later
	// NoEffect means that the setting does not apply to firn. It is accepted and listed at startup.
	NoEffect
	// Refused means that firn does not support the setting and that ignoring it would be insecure. Setting it prevents
	// startup, unless the value is known to be harmless, such as an empty value or Kafka's default.
	Refused
	// Removed means that Kafka 4.4 no longer has the setting. It is accepted at startup, with a message that says what
	// replaced it.
	Removed
)

// String returns the effect as `firn config` shows it.
func (e Effect) String() string {
	switch e {
	case Acts:
		return "acts"
	case Later:
		return "not acting yet"
	case NoEffect:
		return "no effect"
	case Refused:
		return "refused"
	case Removed:
		return "removed"
	}
	return "unknown"
}

// Update is Kafka's update mode of a broker setting: whether, and at what scope, it may be altered at run time.
type Update int8

const (
	// ReadOnly settings cannot be altered at run time.
	ReadOnly Update = iota
	// PerBroker settings may be altered at run time for individual brokers, but not cluster-wide.
	PerBroker
	// ClusterWide settings may be altered at run time for all brokers and, unless OfTheCluster is true, for one broker.
	ClusterWide
)

// Setting is the definition of a broker, topic or group setting.
type Setting struct {
	// Name is Kafka's name, or firn.* for firn's own settings.
	Name string
	// Type is the type of the value.
	Type Type
	// Default is firn's default value, as it would be written in a properties file. It is valid only if HasDefault is
	// true.
	Default string
	// HasDefault is false if the setting is null unless it is set.
	HasDefault bool
	// KafkaDefault is Kafka's default value. It is nil if Kafka has no default, or does not have the setting.
	KafkaDefault *string
	// Reason explains why Default differs from KafkaDefault. It is empty if they do not differ, and for firn's own
	// settings.
	Reason string
	// Doc is the short description shown by DescribeConfigs and `firn config`.
	Doc string
	// Effect says whether firn honors, ignores or rejects the setting.
	Effect Effect
	// Check validates a value that has the right type. Nil allows all values.
	Check func(value string) error
	// Synonyms names the broker settings that supply the value, in order of precedence. A topic setting inherits from
	// them. A broker setting's list includes the setting itself.
	Synonyms []string
	// Update is the setting's update mode in Kafka. firn may be stricter; see the ReadOnly field.
	Update Update
	// ReadOnly is true if firn does not allow the setting to be altered at run time. DescribeConfigs reports this flag.
	ReadOnly bool
	// Sensitive values are never shown.
	Sensitive bool
	// Internal is true if DescribeConfigs shows the setting only when it is set. That applies to Kafka's undocumented
	// settings, the authorizer's settings, and firn's own topic settings.
	Internal bool
}

// Own reports whether the setting is firn's own.
func (s Setting) Own() bool { return strings.HasPrefix(s.Name, "firn.") }

// index holds setting definitions, sorted and indexed by name.
type index struct {
	rows   []Setting
	byName map[string]int
}

func newIndex(rows []Setting) *index {
	slices.SortFunc(rows, func(a, b Setting) int { return strings.Compare(a.Name, b.Name) })
	byName := make(map[string]int, len(rows))
	for i, row := range rows {
		byName[row.Name] = i
	}
	return &index{rows: rows, byName: byName}
}

func (x *index) lookup(name string) (Setting, bool) {
	i, ok := x.byName[name]
	if !ok {
		return Setting{}, false
	}
	return x.rows[i], true
}

// row is the compact form in which a Setting is written in this package's tables. standard is the default (Kafka's, for
// a Kafka setting), or the constant null or required.
type row struct {
	name     string
	kind     Type
	standard string
	update   Update
	check    func(string) error
	effect   Effect
	doc      string
}

// null is the default of a setting that has no value unless it is set.
const null = "<null>"

// required is the default of a setting that is mandatory in Kafka but optional in firn.
const required = "<required>"

const (
	noEffectDoc = "Accepted so that Kafka's configuration files work unchanged. It has no effect in firn."
	rejectedDoc = "Not supported. Setting it prevents startup, because ignoring it could admit unauthorized clients."
)

func (r row) setting() Setting {
	s := Setting{
		Name: r.name, Type: r.kind, Doc: r.doc, Effect: r.effect, Check: r.check, Update: r.update,
		ReadOnly: r.update == ReadOnly, Sensitive: r.kind == Password,
	}
	if r.standard != null && r.standard != required {
		s.Default, s.HasDefault = r.standard, true
		s.KafkaDefault = &r.standard
	}
	if s.Doc == "" && r.effect == NoEffect {
		s.Doc = noEffectDoc
	}
	if s.Doc == "" && r.effect == Refused {
		s.Doc = rejectedDoc
	}
	return s
}
