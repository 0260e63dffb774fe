package config

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/settings"
)

// Ignored returns the configured settings that firn ignores although the operator may rely on them, such as misspelled
// or unenforced ones. They appear in the health report.
func (s *Settings) Ignored() []string { return slices.Clone(s.ignored) }

// unknown rejects or warns about an unknown setting name.
func (s *Settings) unknown(a assignment, all []assignment) error {
	unsafe := settings.UnsafeTypo(a.name)
	reason := a.name + " is not a setting"
	if meant := cmp.Or(unsafe, settings.Nearest(a.name)); meant != "" && (unsafe != "" || !overridden(meant, all)) {
		reason += "; did you mean " + meant + "?"
	}
	switch {
	case a.kind == fromFlag, a.kind == fromFile && (unsafe != "" || strings.HasPrefix(a.name, settings.Prefix)):
		return fmt.Errorf("%s: %s", a.origin, reason)
	case a.kind == fromFile && !looksLikeSetting(a.name):
		// Do not log the name: it may be a fragment of a multi-line key or password.
		s.warn("%s is ignored: it is not a setting; if it continues the previous line, end that line with a backslash",
			a.origin)
		s.ignored = append(s.ignored, a.origin)
		return nil
	case a.kind == fromFile:
		s.ignored = append(s.ignored, a.name)
	case unsafe != "":
		// An environment variable appears in the health report only if it is a dangerous typo: Kubernetes sets many that are
		// not meant as settings.
		s.ignored = append(s.ignored, a.origin)
	}
	s.warn("%s is ignored: %s", a.origin, reason)
	return nil
}

// overridden reports whether a setting would have no effect, because one that takes precedence over it is set.
func overridden(name string, all []assignment) bool {
	setting, _ := settings.LookupBroker(name)
	stronger := setting.Synonyms[:max(slices.Index(setting.Synonyms, name), 0)]
	if name == "log.dir" {
		stronger = []string{"log.dirs"}
	}
	return slices.ContainsFunc(all, func(a assignment) bool { return slices.Contains(stronger, a.name) })
}

func looksLikeSetting(name string) bool {
	return regexp.MustCompile(`^[\w-]+(\.[\w-]+)+$`).MatchString(name)
}

// rejectZooKeeper records an error if a node without data has zookeeper.connect but no KRaft settings. Each such broker
// would create its own cluster, and clients' records would be split among them.
func (r *reader) rejectZooKeeper(cfg *Config) {
	given := r.settings.zooKeeper
	if !slices.ContainsFunc(given, func(a assignment) bool { return a.name == "zookeeper.connect" }) ||
		slices.ContainsFunc([]string{rolesSetting, votersSetting, serversSetting}, r.isSet) || hasData(cfg) {
		return
	}
	var places []string
	for _, a := range given {
		places = append(places, a.name+" ("+a.origin+")")
	}
	r.fail(fmt.Errorf("firn does not use ZooKeeper: remove %s, and ZooKeeper itself. A single broker needs no "+
		"replacement; several brokers need %s and a controller listener, as described in docs/guides/cluster.md",
		strings.Join(places, ", "), votersSetting))
}
