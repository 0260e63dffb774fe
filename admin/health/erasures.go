package health

import (
	"strings"
	"time"

	"github.com/firnlog/firn/admin/view"
)

// erasureLate is the age at which a running erasure is reported as a warning instead of a notice, even if it is not
// blocked.
const erasureLate = 24 * time.Hour

func (j *judge) erasures() {
	blocked, running := &subject{}, &subject{}
	for _, e := range j.Erasures {
		s := running
		if e.Blocked {
			s = blocked
		}
		s.count, s.longest = s.count+1, max(s.longest, j.Now.Sub(time.UnixMilli(e.OrderedAt)))
		if s.topics.add(e.Topic, j.sight.Topic) && s.example.Reason == "" {
			s.example.Reason = strings.Join(e.Waiting, "; ")
		}
	}
	the := func(s *subject) string { return "The {erasure|erasures} in " + s.topics.text("topic") }
	j.find("erasures_blocked", view.Warning, blocked, the(blocked)+" cannot finish"+because(blocked.example.Reason)+".",
		"`firn erase status` shows the cause. An erasure continues automatically once that is fixed.")
	severity := view.Notice
	if running.longest > erasureLate {
		severity = view.Warning
	}
	j.find("erasures_running", severity, running,
		the(running)+" {has been running for|have been running for up to} "+span(running.longest)+".",
		"`firn erase status` shows the progress. Copies of the records may exist until an erasure is done.")
}
