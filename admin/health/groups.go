package health

import (
	"fmt"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
)

func (j *judge) groups() {
	j.oversizedGroups()
	s := j.groupsWith(func(r *Report) []Trouble { return r.StuckGroups })
	where := ""
	if topic := s.example.Topic; topic != "" && s.topics.add(topic, j.sight.Topic) && s.count == 1 {
		where = " in topic " + topic
	}
	j.find("groups_stuck", view.Warning, s,
		s.groups.text("group")+" {has|have} members, but {has|have} made no progress"+where+" for "+span(s.longest)+", with "+
			human.Count(int(s.amount), "record")+" of lag.",
		"`firn group describe "+s.groups.first("GROUP")+"` shows the partitions and their consumers. Check the log of that "+
			"consumer, and look for an open transaction with `firn txn list`.")
	s = j.groupsWith(func(r *Report) []Trouble { return r.Rebalancing })
	j.find("groups_rebalancing", view.Warning, s,
		s.groups.text("group")+" {has|have} been rebalancing for "+span(s.longest)+".",
		"`firn group describe "+s.groups.first("GROUP")+"` shows the members. Look for one that keeps restarting, or that "+
			"takes longer than its `max.poll.interval.ms`.")
	s = j.groupsWith(func(r *Report) []Trouble { return r.StreamsNotReady })
	j.find("streams_not_ready", view.Warning, s,
		s.groups.text("streams group")+" {has|have} been unable to run tasks for "+span(s.longest)+
			", because topics are missing or have the wrong number of partitions.",
		"`firn group describe "+s.groups.first("GROUP")+"` names the topics. The application's log says why an internal "+
			"topic could not be created.")
}

func (j *judge) oversizedGroups() {
	var largest Trouble
	s := j.groupsWith(func(r *Report) []Trouble {
		for _, one := range r.OversizedGroups {
			if one.Amount > largest.Amount {
				largest = one
			}
		}
		return r.OversizedGroups
	})
	j.find("groups_too_large", view.Warning, s,
		s.groups.text("group")+" failed to store {its|their} state in the last 5 minutes, because it exceeds `"+
			largest.Reason+"` of `__consumer_offsets`. Members cannot get their assignments or commit.",
		fmt.Sprintf("`firn topic alter __consumer_offsets -c %s=%d` raises the limit. Then restart the consumers that "+
			"have exited.", largest.Reason, largest.Amount))
}
