package routes

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
)

// groupRow is a group with its position in each partition.
type groupRow struct {
	view.GroupRow
	partitions []view.GroupPartition
}

func (a *Groups) list(r *http.Request, c *call.Caller) (view.Groups, error) {
	// as in Kafka, Describe on the cluster allows listing all groups
	look, all := a.Cluster.Look(), c.May(access.Describe, acl.Cluster())
	visible := slices.DeleteFunc(look.GroupsAndPositions(r.Context()), func(group survey.Group) bool {
		return !all && !c.SeesGroup(group.Name)
	})
	groups := slices.DeleteFunc(visible, survey.IsPosition)
	for i, group := range groups {
		if !c.SeesGroup(group.Name) {
			groups[i].Offsets, groups[i].Members = nil, -1
		}
	}
	rows, page, err := pageOf(r, look, groupRows(c, look.Image, groups, look.AllLogs(r.Context(), survey.Bounds)), "name")
	return view.Groups{Page: page, Groups: rows, Positions: len(visible) - len(groups), Silent: look.Silent()}, err
}

func (a *Groups) ofTopic(r *http.Request, c *call.Caller) (view.TopicGroups, error) {
	look := a.Cluster.Look()
	topic, err := c.Topic(look.Image, r.PathValue("topic"), access.Describe)
	if err != nil {
		return view.TopicGroups{}, err
	}
	groups := slices.DeleteFunc(look.Groups(r.Context(), topic.Name), func(group survey.Group) bool {
		return !c.SeesGroup(group.Name)
	})
	logs := look.Logs(r.Context(), survey.Bounds, topic.ID)
	rows, page, err := pageOf(r, look, groupRows(c, look.Image, groups, logs), "lag")
	return view.TopicGroups{Page: page, Groups: rows, Silent: look.Silent()}, err
}

// groupRows returns one row per group, with the group's lag in the topics that the caller may see.
func groupRows(c *call.Caller, img *image.Image, groups []survey.Group, logs *survey.Logs) []*groupRow {
	rows := make([]*groupRow, len(groups))
	for i, group := range groups {
		one := &groupRow{
			GroupRow:   view.GroupRow{Name: group.Name, State: group.State, Type: group.Type, Members: group.Members},
			partitions: make([]view.GroupPartition, 0, len(group.Offsets)),
		}
		topics := map[string]bool{}
		for _, at := range group.Offsets {
			topic, found := img.Topic(at.Topic)
			if !found || !c.SeesTopic(at.Topic) {
				continue
			}
			log := logs.Of(topic.ID, at.Partition)
			lag := group.Lag(at, log)
			if survey.IsPosition(group) {
				lag = -1
			}
			one.partitions = append(one.partitions, view.GroupPartition{
				Topic: at.Topic, Partition: at.Partition, Committed: at.Offset, Start: log.Start, End: log.End, Lag: lag,
			})
			if at.Offset >= 0 {
				one.Lag, topics[at.Topic] = survey.Sum(one.Lag, lag), true
			}
		}
		// A group that has partitions, but no committed offset yet, may be anywhere in them.
		if one.Topics = len(topics); !c.SeesGroup(group.Name) || one.Topics == 0 && len(one.partitions) > 0 {
			one.Lag = -1
		}
		rows[i] = one
	}
	return rows
}

func pageOf(r *http.Request, look *survey.Look, rows []*groupRow, usual string) ([]view.GroupRow, view.Page, error) {
	fits := call.Search(r)
	rows = slices.DeleteFunc(rows, func(g *groupRow) bool { return !fits(g.Name) })
	rows, page, err := call.List(r, rows, call.Orders[*groupRow]{
		"name":    call.ByText(func(g *groupRow) string { return g.Name }),
		"state":   call.ByText(func(g *groupRow) string { return g.State }),
		"members": call.ByNumber(func(g *groupRow) int { return g.Members }),
		"lag":     call.ByNumber(func(g *groupRow) int64 { return g.Lag }),
	}, usual)
	addAges(r.Context(), look, rows)
	shown := make([]view.GroupRow, len(rows))
	for i, one := range rows {
		shown[i] = one.GroupRow
	}
	return shown, page, err
}

// addAges fills in LagSeconds, the age of the first unconsumed record, for each row and its partitions. It gets the
// record timestamps from the partition leaders.
func addAges(ctx context.Context, look *survey.Look, rows []*groupRow) {
	placeOf := func(p *view.GroupPartition) survey.Place {
		return survey.Place{Topic: p.Topic, Partition: p.Partition, Offset: max(p.Committed, p.Start)}
	}
	var places []survey.Place
	for _, one := range rows {
		for i := range one.partitions {
			if one.partitions[i].Lag > 0 {
				places = append(places, placeOf(&one.partitions[i]))
			}
		}
	}
	stamps, now := look.Stamps(ctx, places), time.Now().UnixMilli()
	for _, one := range rows {
		if one.Lag != 0 {
			one.LagSeconds = -1
		}
		for i := range one.partitions {
			switch p := &one.partitions[i]; {
			case p.Lag == 0:
			case p.Lag < 0:
				p.LagSeconds = -1
			default:
				p.LagSeconds = -1
				if stamp, known := stamps[placeOf(p)]; known {
					p.LagSeconds, p.AtLeast = float64(max(now-stamp.Ms, 0))/1000, stamp.AtMost
				}
				one.LagSeconds = max(one.LagSeconds, p.LagSeconds)
			}
		}
		one.AtLeast = one.LagSeconds >= 0 && slices.ContainsFunc(one.partitions, func(p view.GroupPartition) bool {
			return p.AtLeast || p.LagSeconds < 0 && p.Committed >= 0
		})
	}
}
