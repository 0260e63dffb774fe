package check

import (
	"context"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// Checker runs `firn link check` on a node.
type Checker struct {
	Links      *link.Service
	Source     source.Options
	Brokers    rpc.Brokers
	Image      func() *image.Image
	Layers     func(*image.Image) settings.BrokerLayers
	Now        func() time.Time
	Authorizer bool // the cluster enforces ACLs

	// FreeBytes returns the free space in this broker's log directories, excluding the reserved space.
	FreeBytes func() int64
	Logs      func() []*storage.Log
}

// run is the state of one check.
type run struct {
	*Checker
	findings
	link      *image.Link
	selection link.Selection
	image     *image.Image
	client    *source.Client
	user      string // the link's user at the source, if it has one
	report    Report

	topics     []*topic
	partitions []kafka.TopicPartition
	// localBytes is the estimated disk space that all replicas of the copied topics need in this cluster. localTopics
	// names the topics that contribute to it.
	localBytes  int64
	localTopics []string
}

// Run checks a link, and reports failures as findings. l.SourceCluster is empty if the link does not exist yet.
func (c *Checker) Run(ctx context.Context, l *image.Link) Report {
	// Use a new client, so that its connections use the current contents of the link's properties file.
	client := source.New(c.Source, source.Link{Name: l.Name, Addresses: l.Bootstrap, ClusterID: l.SourceCluster})
	defer client.Close()
	r := run{Checker: c, findings: findings{}, link: l, image: c.Image(), client: client, report: Report{Bytes: -1}}
	if r.checkOptions() && r.checkSource(ctx) {
		r.checkRecords(ctx)
		r.checkSchemas(ctx)
		r.checkSettings()
		r.checkGroups(ctx)
		r.checkSecurity(ctx)
		r.checkBrokers(ctx, r.checkProducers(ctx))
	}
	r.report.Findings = r.sorted()
	return r.report
}

// checkOptions reports whether the link is valid enough to contact its source.
func (r *run) checkOptions() bool {
	var err error
	r.selection, err = link.Select(r.link)
	if r.link.SourceCluster == "" {
		err = r.Links.Validate(r.link)
	}
	if err != nil {
		r.add(kind{Error, "options", "The link cannot be created", ""}.because(err))
	}
	return err == nil
}

// checkSource connects to the source, checks its version, and selects the topics to check. It reports whether the
// source has responded.
func (r *run) checkSource(ctx context.Context) bool {
	metadata, err := r.client.Metadata(ctx, nil)
	var response kmsg.Response
	if err == nil {
		response, err = r.client.Request(ctx, source.AnyBroker, kmsg.NewPtrApiVersionsRequest())
	}
	if err != nil {
		r.add(kind{Error, "source", "Connecting to the source failed",
			"Check --from, and the link's properties file on the nodes."}.because(err))
		return false
	}
	r.user, r.report.SourceClusterID, r.report.Brokers = r.client.User(), metadata.ClusterID, len(metadata.Brokers)
	if versions, ok := response.(*kmsg.ApiVersionsResponse); ok {
		r.judgeVersions(kversion.FromApiVersionsResponse(versions), metadata)
	}
	r.selectTopics(ctx, metadata)
	return true
}

func (r *run) judgeVersions(versions *kversion.Versions, metadata *source.Metadata) {
	r.report.SourceVersion = "unknown"
	if strings.HasPrefix(versions.VersionGuess(), "v") {
		r.report.SourceVersion = versions.VersionGuess()[1:]
	}
	const stableOffsetsFrom = 7
	offsetFetch, _ := versions.LookupMaxKeyVersion(kmsg.OffsetFetch.Int16())
	for _, limit := range []struct {
		applies         bool
		message, advice string
	}{
		{
			offsetFetch < stableOffsetsFrom, "does not report offsets that are pending in a transaction (Kafka 2.5)",
			"Let the transactions of an application end before you start it here.",
		},
		{
			!versions.HasKey(kmsg.DescribeUserSCRAMCredentials.Int16()), "does not list its SCRAM users (Kafka 2.7)",
			"Check that its users exist here.",
		},
		{
			len(metadata.Topics) > 0 && metadata.Topics[0].ID.IsZero(),
			"has no topic ids (Kafka 2.8), so only its records show that a topic was recreated",
			"Do not recreate linked topics at the source.",
		},
	} {
		if limit.applies {
			r.add(kind{Warning, "old-source", "The source " + limit.message, limit.advice})
		}
	}
}

// grant returns the advice to grant the link's user a permission at the source.
func (r *run) grant(permission string) string {
	if r.user == "" {
		return "Grant the link's user " + permission + " at the source."
	}
	return "Grant User:" + r.user + " " + permission + " at the source."
}
