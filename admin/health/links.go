package health

import (
	"cmp"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
)

func (j *judge) links() {
	for i := range j.Links {
		link := &j.Links[i]
		status := "`firn link status " + link.Name + "`"
		j.linkStates(link, status)
		j.linkLag(link, status)
		j.linkOmissions(link, status)
		j.linkClients(link)
	}
}

// addTopic counts a topic once, and keeps the first reason that the caller may see.
func (j *judge) addTopic(s *subject, topic, reason string) {
	if s.topics.add(topic, j.sight.Topic) {
		s.example.Reason = cmp.Or(s.example.Reason, reason)
	}
	s.count = len(s.topics.all)
}

func (j *judge) linkTopicsIn(link *view.Link, state string) *subject {
	s := &subject{}
	for _, topic := range link.Topics {
		if topic.State == state {
			j.addTopic(s, topic.Topic, topic.Reason)
		}
	}
	return s
}

func (j *judge) linkStates(link *view.Link, status string) {
	name, s := "Link "+link.Name, j.linkTopicsIn(link, view.LinkStopped)
	j.find("link_stopped", view.Warning, s,
		name+" has stopped copying "+s.topics.text("topic")+because(s.example.Reason)+".",
		"The {copy stays|copies stay} readable. "+status+" shows what to do.")

	s = j.linkTopicsIn(link, view.LinkWaiting)
	what := s.topics.text("topic") + because(s.example.Reason)
	if s.count == 0 && link.State == view.LinkWaiting {
		s.count, what = 1, "from its source"+because(link.Reason)
	}
	j.find("link_waiting", view.Warning, s, name+" cannot copy "+what+".",
		"It keeps retrying. Find the cause with `firn link check "+link.Name+"`. If the source is lost, run `firn link "+
			"promote "+link.Name+" --now`.")

	s = j.linkTopicsIn(link, view.LinkPaused)
	j.find("link_paused", view.Notice, s, name+" is paused for "+s.topics.text("topic")+".",
		"Run `firn link resume "+link.Name+"` before the source's retention deletes uncopied records.")

	if len(link.Warnings) > 0 && link.State != view.LinkWaiting {
		j.find("link_incomplete", view.Warning, &subject{count: len(link.Warnings)},
			name+" fails to copy some settings, group offsets, ACLs or quotas.", status+" shows the errors.")
	}
}

func (j *judge) linkLag(link *view.Link, status string) {
	late := &subject{}
	for _, topic := range link.Topics {
		if RetentionUsed(&topic) > 0.5 {
			j.addTopic(late, topic.Topic, "")
		}
	}
	j.find("link_behind", view.Warning, late,
		"Link "+link.Name+" has been behind in "+late.topics.text("topic")+" for over half of the source's retention.",
		"Raise `retention.ms` at the source, or it may delete records before they are copied.")

	s, progress := j.linkTopicsIn(link, view.LinkCopying), ""
	if p := link.Progress; p.RecordsBehind > 0 {
		progress = ": " + human.Count(int(p.RecordsBehind), "record") + " behind"
		if p.SecondsLeft > 0 {
			progress += ", about " + span(time.Duration(p.SecondsLeft)*time.Second) + " left"
		}
	}
	if s.example.Reason != "" {
		progress += " (" + s.example.Reason + ")"
	}
	j.find("link_copying", view.Notice, s, "Link "+link.Name+" is catching up in "+s.topics.text("topic")+progress+".",
		status+" shows each topic.")
}

// RetentionUsed returns a linked topic's lag as a fraction of its retention time at the source. It returns 0 if the
// topic is open for writes or has no positive retention time.
func RetentionUsed(topic *view.LinkTopic) float64 {
	if topic.State == view.LinkOpen || topic.SourceRetentionMs <= 0 {
		return 0
	}
	return float64(max(topic.Progress.SecondsBehind, 0)) * 1000 / float64(topic.SourceRetentionMs)
}

func (j *judge) linkOmissions(link *view.Link, status string) {
	skipped, gaps, truncated := &subject{}, &subject{}, &subject{}
	for _, topic := range link.Skipped {
		if !topic.Deliberate {
			j.addTopic(skipped, topic.Topic, topic.Reason)
		}
	}
	for _, event := range link.Events {
		switch {
		case j.Now.Sub(time.UnixMilli(event.At)) > day:
		case event.Kind == view.LinkGap, event.Kind == view.LinkCompacted:
			j.addTopic(gaps, event.Topic, "")
		case event.Kind == view.LinkTruncated:
			j.addTopic(truncated, event.Topic, "")
		}
	}
	j.find("link_topics_skipped", view.Warning, skipped,
		"Link "+link.Name+" does not copy "+skipped.topics.text("topic")+because(skipped.example.Reason)+".",
		status+" shows each reason.")
	j.find("link_gaps", view.Warning, gaps,
		"The source deleted records of "+gaps.topics.text("topic")+" before link "+link.Name+" had copied them.",
		status+" shows the offsets. Raise `retention.ms` or `delete.retention.ms` at the source.")
	j.find("link_truncated", view.Warning, truncated,
		"The source lacks records of "+truncated.topics.text("topic")+", so link "+link.Name+" truncated the {copy|copies}.",
		status+" shows the offsets. Unless you ran `firn link resume --discard`, look for an unclean leader "+
			"election at the source.")
}

func (j *judge) linkClients(link *view.Link) {
	growing, both := &subject{}, &subject{}
	for _, topic := range link.Topics {
		if topic.WrittenAtSource > 0 {
			j.addTopic(growing, topic.Topic, "")
			growing.amount += topic.WrittenAtSource
		}
	}
	for _, group := range link.Groups {
		if group.Active == view.LinkGroupOnBoth {
			both.count++
			both.groups.add(group.Group, j.sight.Group)
		}
	}
	j.find("link_source_written", view.Warning, growing,
		growing.topics.text("topic")+" {has|have} grown by "+human.Count(int(growing.amount), "record")+
			" at the source of link "+link.Name+" since the promotion.",
		"This cluster does not get such records. Move the remaining producers. After `promote --now`, the count may "+
			"include records from before the promotion.")
	j.find("link_groups_on_both", view.Warning, both,
		both.groups.text("group")+" {is|are} active both here and at the source of link "+link.Name+".",
		"Records are processed twice. Stop the consumers at the source.")
}
