package health

import "github.com/firnlog/firn/admin/view"

// Delivery lists the share groups that have a problem in the partitions that a node leads.
type Delivery struct {
	Unstored         []Trouble `json:",omitempty"`
	LettersUnwritten []Trouble `json:",omitempty"`
	LettersDropped   []Trouble `json:",omitempty"`
}

func (j *judge) delivery() {
	cause := func(s *subject) string {
		if s.example.Reason == "" {
			return ""
		}
		return " Cause: " + s.example.Reason
	}
	s := j.groupsWith(func(r *Report) []Trouble { return r.Delivery.Unstored })
	j.find("share_state_unavailable", view.Warning, s,
		s.groups.text("group")+" {has|have} been unable to store progress for "+span(s.longest)+
			", and {gets|get} no records."+cause(s),
		"Check that `firn topic describe __consumer_offsets` shows leaders and enough in-sync replicas.")
	s = j.groupsWith(func(r *Report) []Trouble { return r.Delivery.LettersUnwritten })
	j.find("dead_letters_failing", view.Warning, s,
		s.groups.text("group")+" {has|have} been unable to write dead letters for "+span(s.longest)+"."+cause(s),
		"Make the topic in `errors.deadletterqueue.topic.name` writable, or remove that setting from the group. "+
			"Waiting letters count against `share.partition.max.record.locks`.")
	s = j.groupsWith(func(r *Report) []Trouble { return r.Delivery.LettersDropped })
	j.find("dead_letters_dropped", view.Warning, s,
		s.groups.text("group")+" {has|have} given up on records without writing dead letters."+cause(s),
		"Create the topic in the group's `errors.deadletterqueue.topic.name` with "+
			"`errors.deadletterqueue.group.enable=true`.")
}
