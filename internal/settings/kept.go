package settings

import (
	"maps"
	"slices"
	"strings"
)

// Kept is a default that removes records, as the cluster has recorded it in BrokerLayers.Defaults. It stays in effect
// when the setting that it came from disappears. See Removal.
type Kept struct {
	Name  string // the broker setting
	Value string
	From  string // the id of the broker that had it, FromRestore or FromRecovery
	// Hidden has that broker's other lines for the setting, which Value took precedence over, as NAME=VALUE with commas.
	Hidden string
	// Instead is the value that the brokers' settings alone give. Only Removal.Apply sets it.
	Instead string
}

// The origins of a value that stays pinned until every broker has it, because the files that meet the records after a
// disaster may be samples, or those of the one odd broker.
const (
	FromRestore  = "restore"
	FromRecovery = "recovery"
)

// A broker setting's name follows these prefixes in the keys of its record. Release 0.8 ignores such keys.
const (
	keptPrefix       = "kept:"
	keptFromPrefix   = "kept.from:"
	keptHiddenPrefix = "kept.hidden:"
)

// Origin says where the value comes from, to follow "kept from".
func (k Kept) Origin() string {
	switch k.From {
	case FromRestore:
		return "before the restore"
	case FromRecovery:
		return "before the quorum recovery"
	}
	return "an earlier value of broker " + k.From
}

// fromDisaster reports whether a restore or a quorum recovery has pinned the value.
func (k Kept) fromDisaster() bool { return k.From == FromRestore || k.From == FromRecovery }

// KeptKeys returns the keys of BrokerLayers.Defaults that record the default of one of Removing.
func KeptKeys(name string) (value, from string) {
	return keptPrefix + DefaultOf(name), keptFromPrefix + DefaultOf(name)
}

// KeptIn returns the recorded default of one of Removing.
func KeptIn(defaults map[string]string, name string) (kept Kept, recorded bool) {
	valueKey, fromKey := KeptKeys(name)
	value, recorded := defaults[valueKey]
	hidden := defaults[keptHiddenPrefix+DefaultOf(name)]
	return Kept{Name: DefaultOf(name), Value: value, From: defaults[fromKey], Hidden: hidden}, recorded
}

// Overridden returns the name under which a BrokerLookup has the values of a setting that a later source has
// overridden, such as the file's value under that of a variable. They are separated by spaces.
func Overridden(name string) string { return "overridden:" + name }

// Overridable returns the broker settings whose overridden values count: all synonyms of Removing.
func Overridable() (names []string) {
	for _, name := range Removing() {
		names = append(names, brokerSynonyms(name)...)
	}
	return names
}

// lines returns the synonyms that a broker sets for one of Removing, as NAME=VALUE, also in sources that another one
// overrides. The first takes precedence.
func (b RemovingBroker) lines(name string) (lines []string) {
	if b.Settings == nil {
		return nil
	}
	for _, synonym := range brokerSynonyms(name) {
		if value, explicit := b.Settings(synonym); explicit {
			lines = append(lines, lineOf(synonym, value))
		}
		overridden, _ := b.Settings(Overridden(synonym))
		for value := range strings.FieldsSeq(overridden) {
			lines = append(lines, lineOf(synonym, value))
		}
	}
	return lines
}

// lineOf returns a line without spaces, and without commas, which separate the lines in Kept.Hidden.
func lineOf(name, value string) string {
	return name + "=" + strings.NewReplacer(",", "+", " ", "").Replace(value)
}

// hid reports whether a broker's value comes from a line that only the loss of another one has uncovered. An override
// that now repeats the line below it is a statement.
func (k Kept) hid(broker RemovingBroker, name string) bool {
	lines := broker.lines(name)
	return len(lines) > 0 && count(lines, lines[0]) <= count(strings.Split(k.Hidden, ","), lines[0])
}

func count(lines []string, wanted string) (n int) {
	for _, line := range lines {
		if line == wanted {
			n++
		}
	}
	return n
}

// KeepsAny reports whether a cluster has recorded a default that removes records.
func KeepsAny(defaults map[string]string) bool {
	for key := range defaults {
		if strings.HasPrefix(key, keptPrefix) {
			return true
		}
	}
	return false
}

// Pin returns a copy of defaults that records values, which have the form of Removal.Values. from is FromRestore or
// FromRecovery.
func Pin(defaults, values map[string]string, from string) map[string]string {
	next := map[string]string{}
	maps.Copy(next, defaults)
	for _, name := range Removing() {
		if value, known := values[DefaultOf(name)]; known {
			valueKey, fromKey := KeptKeys(name)
			next[valueKey], next[fromKey] = value, from
		}
	}
	return next
}

// Record returns a copy of r.Defaults that records the values in effect, as far as a missing line or a missing broker
// could shorten them. The copy gives the same Values.
func (r Removal) Record() map[string]string {
	next := map[string]string{}
	maps.Copy(next, r.Defaults)
	for _, name := range Removing() {
		valueKey, fromKey := KeptKeys(name)
		kept, needed := r.record(name)
		if hiddenKey := keptHiddenPrefix + DefaultOf(name); needed && kept.Hidden != "" {
			next[hiddenKey] = kept.Hidden
		} else {
			delete(next, hiddenKey)
		}
		if needed {
			next[valueKey], next[fromKey] = kept.Value, kept.From
		} else {
			delete(next, valueKey)
			delete(next, fromKey)
		}
	}
	return next
}

func (r Removal) record(name string) (next Kept, needed bool) {
	last, recorded := KeptIn(r.Defaults, name)
	value := r.value(name)
	lacks := func(value string) func(RemovingBroker) bool {
		return func(broker RemovingBroker) bool {
			own, _ := r.valueOf(broker, name)
			return broker.Settings == nil || RemovesMore(name, own, value)
		}
	}
	if last.fromDisaster() && slices.ContainsFunc(r.brokers(), lacks(last.Value)) {
		return Kept{Value: r.statedOr(name, last.Value), From: last.From}, true
	}
	// The built-in default cannot disappear, and a dynamic default is deleted only by name.
	unset, _ := r.valueOf(RemovingBroker{}, name)
	known := slices.DeleteFunc(slices.Clone(r.Brokers), func(broker RemovingBroker) bool { return broker.Settings == nil })
	hides := func(broker RemovingBroker) bool { return len(broker.lines(name)) > 1 }
	_, dynamic := r.DynamicDefault[DefaultOf(name)]
	if !RemovesMore(name, unset, value) && !slices.ContainsFunc(known, lacks(value)) &&
		(dynamic || !slices.ContainsFunc(known, hides)) {
		return Kept{}, false
	}
	next = Kept{Value: value, From: last.From}
	if recorded && last.Value == value {
		next.Hidden = last.Hidden
	}
	for _, broker := range known {
		own, _ := r.valueOf(broker, name)
		if own == value {
			lines := broker.lines(name)
			return Kept{Value: value, From: broker.ID, Hidden: strings.Join(lines[min(1, len(lines)):], ",")}, true
		}
		// No broker has the combination of two cleanup policies.
		if changed := !recorded || last.Value != value; changed && RemovesMore(name, unset, own) {
			next.From = broker.ID
		}
	}
	return next, next.From != ""
}

// statedOr returns the value in effect among the brokers that state one, or pin if none does. The built-in default of
// the others must not be pinned: it cannot disappear, and would outlast a shorter line that they get later.
func (r Removal) statedOr(name, pin string) string {
	r.Brokers = slices.DeleteFunc(slices.Clone(r.Brokers), func(broker RemovingBroker) bool {
		_, stated := r.valueOf(broker, name)
		return !stated
	})
	if len(r.Brokers) == 0 {
		return pin
	}
	return r.value(name)
}

// KeptOrigin returns the Origin of a broker setting's value, or "" if the value in effect is not a kept one.
func (l BrokerLayers) KeptOrigin(setting string) string {
	for _, kept := range l.Kept {
		if kept.Name == setting {
			return kept.Origin()
		}
	}
	return ""
}
