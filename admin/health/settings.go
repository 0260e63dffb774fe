package health

import (
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// settingsDiffer reports each cluster-wide setting on which the nodes disagree. The finding is only a notice, because
// nodes disagree temporarily whenever a rolling restart changes a setting.
func (j *judge) settingsDiffer() {
	for _, d := range j.Image.Settings().Disagreements() {
		s := &subject{count: 1}
		var texts []string
		for _, value := range d.Values {
			nodes := make([]kafka.BrokerID, len(value.Nodes))
			for i, id := range value.Nodes {
				nodes[i] = kafka.BrokerID(id)
				s.addBroker(nodes[i])
			}
			texts = append(texts, shownValue(d.Setting, value.Value, len(texts) == 0)+" on "+ids("node", nodes))
		}
		effect := "The result depends on which node is the leader, the coordinator or the controller."
		if d.Agreed != "" {
			effect = "The cluster uses " + sanitized(d.Agreed) + "."
		}
		j.find("settings_differ", view.Notice, s,
			"The nodes disagree on "+d.Setting.Name+": "+strings.Join(texts[:min(len(texts), maxListed)], "; ")+". "+effect,
			"Give the setting the same value on these nodes, and restart them one at a time.")
	}
}

// settingsKept reports each default that the cluster keeps, although the brokers' settings would remove more records.
// The finding is only a notice, because that is also so while a rolling restart shortens a default.
func (j *judge) settingsKept() {
	for _, kept := range j.Kept {
		setting := kept.Name + "=" + sanitized(kept.Value)
		j.find("settings_kept", view.Notice, &subject{count: 1},
			"The default "+setting+" is kept from "+sanitized(kept.Origin())+". The brokers' settings would give "+
				sanitized(kept.Instead)+", which removes more records.",
			"To keep the value, give every broker "+setting+". To shorten it, run `firn broker config -c "+kept.Name+
				"=VALUE`, or `firn broker config --delete "+kept.Name+"` to use the brokers' settings.")
	}
}

// settingsIgnored reports configured settings that the nodes ignore. It is only a notice, because a configuration file
// that is shared with Kafka may need them.
func (j *judge) settingsIgnored() {
	s := &subject{}
	var names []string
	for i := range j.Reports {
		report := &j.Reports[i]
		if len(report.IgnoredSettings) > 0 {
			s.addBroker(report.Node)
		}
		for _, name := range report.IgnoredSettings {
			names = append(names, sanitized(name))
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if s.count = len(names); s.count == 0 {
		return
	}
	listed := strings.Join(names[:min(len(names), maxListed)], ", ")
	if len(names) > maxListed {
		listed += " and " + human.Count(len(names)-maxListed, "other")
	}
	j.find("settings_ignored", view.Notice, s,
		human.Count(s.count, "setting")+" {is|are} ignored on "+ids("node", s.brokers)+": "+listed+".",
		"Run `firn config` with the node's configuration to see why, and correct or remove {it|them}.")
}

// shownValue formats a setting's value for a finding. It replaces strings and lists with a placeholder, because values
// such as the super users must not be shown to every caller.
func shownValue(setting settings.Setting, value string, first bool) string {
	switch {
	case value == "":
		return "not set"
	case setting.Type != settings.String && setting.Type != settings.List:
		return sanitized(value)
	case first:
		return "one value"
	}
	return "another value"
}
