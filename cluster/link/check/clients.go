package check

import (
	"context"
	"errors"
	"slices"

	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func (r *run) checkGroups(ctx context.Context) {
	groups, err := r.client.Groups(ctx)
	if err != nil {
		r.add(kind{Error, "groups", "Listing the source's groups failed", "Check that all its brokers are up."}.because(err))
	}
	var consumers, shares []string
	for _, group := range groups {
		switch {
		case !r.selection.Group(group.ID):
		case group.Type == source.ShareGroup:
			shares = append(shares, group.ID)
			r.add(kind{Warning, "share-groups", "These share groups continue at their start offsets. Records that they " +
				"have accepted above those may be delivered again", "Let them finish their records before they move."}, group.ID)
		default:
			consumers = append(consumers, group.ID)
		}
	}
	if r.report.Groups = len(consumers) + len(shares); r.report.Groups == 0 && err == nil {
		r.add(kind{Warning, "no-groups", "The link sees no matching group, so consumers would start without offsets",
			"If the source has groups, check --groups. " + r.grant("Describe on them")})
	}
	inputs := map[string][]source.Commit{}
	for _, commits := range []map[string]source.Result[[]source.Commit]{
		r.client.Commits(ctx, consumers), r.client.ShareStarts(ctx, shares),
	} {
		for group, result := range commits {
			if errors.Is(result.Err, kafka.GroupAuthorizationFailed) {
				r.add(kind{Error, "group-permission", "The link may not read the offsets of these groups",
					r.grant("Describe on them")}, group)
			} else if result.Err != nil {
				r.add(kind{Error, "groups", "Reading the offsets of these groups failed", ""}.because(result.Err), group)
			}
			inputs[group] = result.Value
		}
	}
	r.checkGroupTopics(ctx, inputs)
	r.checkGroupSettings(ctx)
}

func (r *run) checkGroupSettings(ctx context.Context) {
	const code = "group-settings"
	ids, _ := r.client.ConfiguredGroups(ctx) // checkGroups reports an incomplete list
	ids = slices.DeleteFunc(ids, func(id string) bool { return id == "" || !r.selection.Group(id) })
	for id, read := range r.client.GroupConfigs(ctx, ids) {
		switch {
		case errors.Is(read.Err, kafka.InvalidRequest): // the source has no group settings
		case errors.Is(read.Err, kafka.GroupAuthorizationFailed):
			r.add(kind{Warning, code, "The link may not read the settings of these groups",
				r.grant("DescribeConfigs on them")}, id)
		case read.Err != nil:
			r.add(kind{Warning, code, "Reading the settings of these groups failed", ""}.because(read.Err), id)
		}
		for _, reason := range link.RejectedGroupConfigs(read.Value, r.Layers(r.image).Lookup) {
			r.add(kind{Warning, code, "A setting of these groups is not copied: " + reason,
				"Change it at the source, or change its limit here."}, id)
		}
	}
}

// checkProducers adds findings for open transactions and for links to other sources. It returns the sorted producer id
// ranges (see image.ProducerIDRange) that the source uses. Range 0 is always included, because Kafka before 2.8 does
// not list its producers.
func (r *run) checkProducers(ctx context.Context) []int64 {
	ranges := []int64{0}
	// Ignore errors: checkRecords has reported the same ones.
	for tp, result := range r.client.Producers(ctx, r.partitions) {
		for _, producer := range result.Value {
			ranges = append(ranges, image.ProducerIDRange(producer.ID))
			if producer.TransactionStart >= 0 {
				r.add(kind{Info, "open-transactions", "These partitions have open transactions. A promotion waits until " +
					"they end", ""}, tp.String())
			}
		}
	}
	for t := range r.image.TopicInfos() {
		if t.Link != nil && t.Link.SourceCluster != r.report.SourceClusterID {
			r.add(kind{Warning, "several-sources", "These links have copied other clusters, whose producers may have the " +
				"same ids as this source's. If two of them write to one partition, records can be dropped as duplicates",
				"Restart a producer before it writes to topics from another source."}, t.Link.Name)
		}
	}
	slices.Sort(ranges)
	return slices.Compact(ranges)
}

func (r *run) checkSecurity(ctx context.Context) {
	acls, err := r.client.ACLs(ctx)
	r.judgeOption("acls", "ACLs", "Describe", r.link.ACLs, len(acls), err)
	if r.link.ACLs && !r.Authorizer {
		r.add(kind{Warning, "no-authorizer", "This cluster has no authorizer, so copied ACLs have no effect",
			"Set authorizer.class.name."})
	}
	quotas, err := r.client.Quotas(ctx)
	r.judgeOption("quotas", "quotas", "DescribeConfigs", r.link.Quotas, len(quotas), err)

	users, err := r.client.Users(ctx)
	if err != nil && !errors.Is(err, source.ErrUnsupported) {
		r.add(kind{Info, "not-checked", "Listing the source's SCRAM users failed",
			"The link works without this. To check them: " + r.grant("Describe on the cluster")}.because(err), "users")
	}
	for _, user := range users {
		if _, exists := r.image.Credential(user.User, user.Mechanism); !exists && user.User != r.user {
			r.add(kind{Warning, "users", "These SCRAM users have no password here",
				"Copy them with `firn link users " + r.link.Name + " --dump FILE`."}, user.User)
		}
	}
}

// judgeOption checks resources, such as ACLs, that a link copies only if an option requests it. It adds a finding if
// they are requested but unreadable, or exist but are not requested. count is how many the source has.
func (r *run) judgeOption(option, what, operation string, requested bool, count int, err error) {
	switch {
	case requested && err != nil:
		advice := "Leave out --" + option + "."
		if errors.Is(err, kafka.ClusterAuthorizationFailed) {
			advice = r.grant(operation + " on the cluster")
		}
		r.add(kind{Error, option, "Reading the source's " + what + " failed", advice}.because(err))
	case !requested && count > 0:
		r.add(kind{Warning, option, "The source has " + what + ", which the link does not copy",
			"Create the link with --" + option + ", or create them here."})
	}
}
