package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/settings"
)

// Settings holds the raw value and origin of each of a node's broker settings. It is immutable once Load has returned.
type Settings struct {
	values   map[string]settingValue // explicitly configured values, by setting name
	defaults map[string]string       // defaults that depend on other settings or on the machine
	// replaced has the assignments that a later one has replaced, if the loss of that one could remove records.
	replaced []assignment
	// overridden has their resolved values, by the names that settings.Overridden returns.
	overridden map[string]string
	notices    []Notice
	ignored    []string // configured settings that have no effect; see Ignored
	mistakes   []error  // errors that matter only in a multi-node cluster; see Config.CheckQuorum
	// outerDataDir is the original value of firn.data.dir if nestDataDir has replaced it with a path inside a log
	// directory. Otherwise it is empty.
	outerDataDir string
	zooKeeper    []assignment // ignored zookeeper.* settings
	needsMarker  bool
}

type settingValue struct {
	text, origin string
	inFile       bool                   // true if the configured text was the path of a file that holds the value
	pieces       []string               // the parts of text that came from config providers
	reread       func() (string, error) // rereads an externally stored password; otherwise nil
}

// Notice is a non-fatal message to log at startup.
type Notice struct {
	// Warning is true if the operator probably needs to change the configuration.
	Warning bool
	// Text is the message, a single line.
	Text string
}

// OriginDefault is the origin reported for a setting that is not set explicitly.
const OriginDefault = "default"

// SettingView is a setting with its value, for display.
type SettingView struct {
	settings.Setting
	// Value is nil if the setting is unset and has no default. A sensitive value is replaced by "[hidden]".
	Value *string
	// Origin says where the value was set: "--set", "FIRN_LOG_DIRS", "server.properties line 12", "default".
	Origin string
}

// Lookup returns a setting's value and whether it was set explicitly.
func (s *Settings) Lookup(name string) (value string, explicit bool) {
	if value, ok := s.values[name]; ok {
		return value.text, true
	}
	if values, ok := s.overridden[name]; ok {
		return values, true
	}
	if value, ok := s.defaults[name]; ok {
		return value, false
	}
	setting, _ := settings.LookupBroker(name)
	return setting.Default, false
}

// Notices returns the startup messages, in the order in which they were added.
func (s *Settings) Notices() []Notice { return slices.Clone(s.notices) }

// All returns the settings sorted by name: those that settings.Broker lists, plus other configured ones, such as
// per-listener overrides.
func (s *Settings) All() []SettingView {
	rows := settings.Broker()
	for name := range s.values {
		if setting, _ := settings.LookupBroker(name); !slices.ContainsFunc(rows, named(name)) {
			rows = append(rows, setting)
		}
	}
	slices.SortFunc(rows, func(a, b settings.Setting) int { return strings.Compare(a.Name, b.Name) })
	views := make([]SettingView, 0, len(rows))
	for _, setting := range rows {
		view := SettingView{Setting: setting, Origin: OriginDefault}
		text, explicit := s.Lookup(setting.Name)
		if explicit {
			view.Origin = s.values[setting.Name].origin
		}
		if explicit || setting.HasDefault || text != "" {
			if setting.Sensitive || s.Hides(setting.Name) {
				text = hidden
			}
			view.Value = &text
		}
		views = append(views, view)
	}
	return views
}

func named(name string) func(settings.Setting) bool {
	return func(s settings.Setting) bool { return s.Name == name }
}

// accept records an assignment, which overrides earlier ones. It validates only the name: values are validated
// afterwards, so that an invalid value that is overridden causes no error.
func (s *Settings) accept(a assignment, all []assignment) error {
	setting, known := settings.LookupBroker(a.name)
	switch {
	case !known:
		return s.unknown(a, all)
	case setting.Effect == settings.Removed:
		if strings.HasPrefix(a.name, "zookeeper.") && strings.TrimSpace(a.value) != "" {
			s.zooKeeper = append(s.zooKeeper, a)
		}
		s.warn("%s (%s) is ignored because Kafka 4.4 has removed it: %s", a.name, a.origin, setting.Doc)
		return nil
	case leftBlank(setting, a.value):
		return nil
	}
	if password, ok := settings.PasswordInFile(a.name); ok {
		s.values[password] = settingValue{text: strings.TrimSpace(a.value), origin: a.origin, inFile: true}
		return nil
	}
	if earlier, exists := s.values[a.name]; exists && slices.Contains(settings.Overridable(), a.name) {
		s.replaced = append(s.replaced, assignment{name: a.name, value: earlier.text})
	}
	s.values[a.name] = settingValue{text: strings.TrimSpace(a.value), origin: a.origin}
	return nil
}

// leftBlank reports whether a security setting that needs a value is empty, as container templates leave it. It then
// counts as unset, so that it cannot override another source or the setting for all listeners.
func leftBlank(setting settings.Setting, value string) bool {
	return strings.TrimSpace(value) == "" && setting.ValidateBroker("") != nil && slices.ContainsFunc([]string{
		"ssl.", "sasl.", "security.inter.broker.protocol", "connections.max.reauth.ms", "allow.everyone.if.no.acl.found",
	}, func(part string) bool { return strings.Contains(setting.Name, part) })
}

// judge returns an error for every invalid value, with its origin.
func (s *Settings) judge() error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		setting, _ := settings.LookupBroker(name)
		value := s.values[name]
		setting.Sensitive = setting.Sensitive || s.Hides(name)
		if setting.Effect == settings.Refused && !harmless(setting, value.text) {
			errs = append(errs, fmt.Errorf("%s: %s is rejected: %s", value.origin, name, notSupported))
			continue
		}
		if harmless(setting, value.text) {
			continue
		}
		if err := setting.ValidateBroker(value.text); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", value.origin, err))
		} else if settings.InQuotes(value.text) {
			s.warn("%s (%s) is in quotes, which are part of the value, as in Kafka; remove them if that is not intended",
				name, value.origin)
		}
	}
	return errors.Join(errs...)
}

const notSupported = "firn does not load Java classes, and ignoring this setting could admit unauthorized clients; " +
	"remove it"

// harmless reports whether an unsupported security setting is empty or has Kafka's default.
func harmless(setting settings.Setting, value string) bool {
	if setting.Effect != settings.Refused {
		return false
	}
	if strings.HasSuffix(setting.Name, "ssl.trustmanager.algorithm") && value == "SunX509" {
		return true // Java's other built-in algorithm, which checks less than PKIX
	}
	return value == "" || setting.KafkaDefault != nil && value == settings.Canonical(setting.Type, *setting.KafkaDefault)
}

// joinNodeID gives node.id and its old name broker.id the same value, as Kafka does.
func (s *Settings) joinNodeID() error {
	node, nodeSet := s.values["node.id"]
	broker, brokerSet := s.values["broker.id"]
	switch {
	case nodeSet && brokerSet && node.text != broker.text:
		return fmt.Errorf("%s: broker.id is the old name of node.id and must have the same value (%s), not %s",
			broker.origin, node.text, broker.text)
	case nodeSet:
		s.values["broker.id"] = node
	case brokerSet:
		s.values["node.id"] = broker
	default:
		s.defaults["broker.id"], _ = s.Lookup("node.id")
	}
	return nil
}

// noteEffects adds startup notices for the configured settings that have no effect.
func (s *Settings) noteEffects() {
	later, without := []string{}, []string{}
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		switch setting, _ := settings.LookupBroker(name); {
		case settings.Unenforced(name) != "" && s.values[name].text != "":
			s.warn("%s (%s) is ignored: %s", name, s.values[name].origin, settings.Unenforced(name))
			s.ignored = append(s.ignored, name)
		case setting.Effect == settings.Later:
			later = append(later, name)
		case setting.Doc == settings.MetadataTopicDoc:
			s.note("%s (%s): %s", name, s.values[name].origin, setting.Doc)
		case setting.Effect == settings.NoEffect:
			without = append(without, name)
		}
	}
	if len(later) > 0 {
		s.note("accepted, but not implemented yet: %s", strings.Join(later, ", "))
	}
	if len(without) > 0 {
		s.note("accepted, but without effect in firn: %s", strings.Join(without, ", "))
	}
}

func (s *Settings) warn(format string, args ...any) {
	s.notices = append(s.notices, Notice{Warning: true, Text: s.scrub(fmt.Sprintf(format, args...))})
}

func (s *Settings) note(format string, args ...any) {
	s.notices = append(s.notices, Notice{Text: s.scrub(fmt.Sprintf(format, args...))})
}
