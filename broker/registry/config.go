package registry

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/schema/subjectname"
)

// The modes of a subject or of the registry, which control the writes that it accepts.
const (
	ReadWrite        = "READWRITE"
	ReadOnly         = "READONLY"
	ReadOnlyOverride = "READONLY_OVERRIDE" // as the global mode, it overrides the modes of subjects
	Import           = "IMPORT"
)

// levels lists the compatibility levels.
const levels = "NONE, BACKWARD, BACKWARD_TRANSITIVE, FORWARD, FORWARD_TRANSITIVE, FULL, FULL_TRANSITIVE"

// Config is the configuration of a subject or of the registry. Zero fields are not set.
type Config struct {
	Alias            *string         `json:"alias,omitempty"`
	Normalize        *bool           `json:"normalize,omitempty"`
	ValidateFields   *bool           `json:"validateFields,omitempty"`
	ValidateRules    *bool           `json:"validateRules,omitempty"`
	Level            string          `json:"compatibilityLevel,omitempty"`
	Policy           string          `json:"compatibilityPolicy,omitempty"`
	Group            string          `json:"compatibilityGroup,omitempty"`
	DefaultMetadata  json.RawMessage `json:"defaultMetadata,omitempty"`
	OverrideMetadata json.RawMessage `json:"overrideMetadata,omitempty"`
	DefaultRuleSet   json.RawMessage `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet  json.RawMessage `json:"overrideRuleSet,omitempty"`
}

// GobEncode uses JSON, because gob would drop a pointer to false.
func (c Config) GobEncode() ([]byte, error) { return json.Marshal(c) }

// GobDecode implements gob.GobDecoder.
func (c *Config) GobDecode(data []byte) error { return json.Unmarshal(data, c) }

// over returns c with its unset fields taken from base.
func (c Config) over(base Config) Config {
	or := func(own, other json.RawMessage) json.RawMessage {
		if len(own) == 0 || string(own) == "null" {
			return other
		}
		return own
	}
	return Config{
		cmp.Or(c.Alias, base.Alias), cmp.Or(c.Normalize, base.Normalize), cmp.Or(c.ValidateFields, base.ValidateFields),
		cmp.Or(c.ValidateRules, base.ValidateRules), cmp.Or(c.Level, base.Level), cmp.Or(c.Policy, base.Policy),
		cmp.Or(c.Group, base.Group), or(c.DefaultMetadata, base.DefaultMetadata),
		or(c.OverrideMetadata, base.OverrideMetadata), or(c.DefaultRuleSet, base.DefaultRuleSet),
		or(c.OverrideRuleSet, base.OverrideRuleSet),
	}
}

// EffectiveConfig returns the configuration that applies to a subject, or to the registry for "".
func (s *State) EffectiveConfig(subject string) Config {
	s.mu.RLock()
	defer s.mu.RUnlock()
	context, _ := subjectname.Split(subject)
	config := s.configs[subject].over(s.configs[context]).over(s.configs[globalContext]).over(Config{Level: "BACKWARD"})
	config.Alias = s.configs[subject].Alias
	return config
}

// Config returns a subject's own configuration, or the registry's for "". The compatibility level in the result is the
// effective one, which may be inherited. Config fails with ConfigNotFound if a subject has no configuration of its own.
func (s *State) Config(subject string) (Config, error) {
	effective := s.EffectiveConfig(subject)
	s.mu.RLock()
	defer s.mu.RUnlock()
	config, set := s.configs[subject]
	if _, name := subjectname.Split(subject); !set && name != "" {
		return config, Errorf(ConfigNotFound, "Subject '%s' has no compatibility level of its own.", subject)
	}
	config.Level = effective.Level
	return config, nil
}

// EffectiveMode returns the mode that applies to a subject, or to the registry for "".
func (s *State) EffectiveMode(subject string) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.modes[""] == ReadOnlyOverride {
		return ReadOnlyOverride
	}
	if CheckContext(subject) != nil {
		return ReadOnly
	}
	return cmp.Or(s.modes[subject], s.modes[""], ReadWrite)
}

// Mode returns a subject's own mode, or the registry's for "".
func (s *State) Mode(subject string) (string, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.modes[subject] == "" && subject != "" {
		return "", Errorf(ModeNotFound, "Subject '%s' has no mode of its own.", subject)
	}
	return cmp.Or(s.modes[subject], ReadWrite), nil
}

func (s *State) checkWritable(subject string) error {
	switch mode := s.EffectiveMode(subject); {
	case mode == ReadWrite || mode == Import:
		return nil
	case subject == "":
		return Errorf(NotPermitted, "The registry is in read-only mode: set its mode to READWRITE first.")
	}
	return Errorf(NotPermitted, "Subject %s is in read-only mode: set its mode to READWRITE first.", subject)
}

func (s *State) setConfig(c Change) (Decision, error) {
	config := c.Config
	config.Level, config.Policy = strings.ToUpper(config.Level), strings.ToUpper(config.Policy)
	switch {
	case config.Level != "" && !slices.Contains(strings.Split(levels, ", "), config.Level):
		return Decision{}, Errorf(InvalidLevel, "Invalid compatibility level: use one of %s.", levels)
	case config.Policy != "" && config.Policy != "STRICT" && config.Policy != "LENIENT":
		return Decision{}, Errorf(InvalidLevel, "Invalid compatibility policy: use STRICT or LENIENT.")
	case !isObject(config.DefaultMetadata) || !isObject(config.OverrideMetadata) || !isObject(config.DefaultRuleSet) ||
		!isObject(config.OverrideRuleSet):
		return Decision{}, Errorf(InvalidLevel, "Metadata and rule sets must be JSON objects.")
	case len(marshal(config)) > maxInheritedBytes:
		return Decision{}, Errorf(InvalidLevel, "A configuration can have at most %d KiB.", maxInheritedBytes>>10)
	}
	if err := s.checkWritable(c.Subject); err != nil {
		return Decision{}, err
	}
	result := Result{Config: Config{Level: cmp.Or(config.Level, s.EffectiveConfig(c.Subject).Level)}}
	s.mu.RLock()
	defer s.mu.RUnlock()
	value := configValue{c.Subject, config.over(s.configs[c.Subject])}
	return Decision{[]Record{key{Type: keyConfig, Subject: c.Subject}.record(value)}, result}, nil
}

func (s *State) deleteConfig(c Change) (Decision, error) {
	old, err := s.Config(c.Subject)
	if err != nil {
		return Decision{}, noSubject(c.Subject)
	}
	if err := s.checkWritable(c.Subject); err != nil {
		return Decision{}, err
	}
	return Decision{s.tombstones(key{Type: keyConfig, Subject: c.Subject}), Result{Config: old}}, nil
}

func (s *State) setMode(c Change) (Decision, error) {
	mode := strings.ToUpper(c.Mode)
	if !slices.Contains([]string{ReadWrite, ReadOnly, ReadOnlyOverride, Import}, mode) {
		return Decision{}, Errorf(InvalidMode, "Invalid mode: use READWRITE, READONLY, READONLY_OVERRIDE or IMPORT.")
	}
	if mode == Import && !c.Force && s.EffectiveMode(c.Subject) != Import {
		if _, err := s.Version(c.Subject, Latest, false); err == nil || c.Subject == "" && len(s.Subjects("", false)) > 0 {
			return Decision{}, Errorf(NotPermitted, "Cannot import into existing subjects without force=true.")
		}
	}
	record := key{Type: keyMode, Subject: c.Subject}.record(smallValue{Subject: c.Subject, Mode: mode})
	return Decision{[]Record{record}, Result{Mode: mode}}, nil
}

func (s *State) deleteMode(c Change) (Decision, error) {
	old, err := s.Mode(c.Subject)
	if err != nil {
		return Decision{}, noSubject(c.Subject)
	}
	return Decision{s.tombstones(key{Type: keyMode, Subject: c.Subject}), Result{Mode: old}}, nil
}
