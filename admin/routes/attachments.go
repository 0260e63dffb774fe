package routes

import (
	"net/http"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/tiering/attach"
)

// Attachments serves view.PathAttachments.
//
// Its routes attach other clusters to a read replica and detach them. It also describes the attachments for the tier
// status, health checks and metrics. It does not read the attached buckets: the controller does, in tiering/attach.
type Attachments struct {
	Client    attach.Client
	Endpoints AttachEndpoints
	// Pending returns the URLs in the firn.attach setting that this node has failed to attach, with their errors.
	Pending func() []attach.Status
}

// Routes returns the attachment routes.
func (a *Attachments) Routes() []call.Route {
	return []call.Route{
		{
			Pattern: "GET " + view.PathAttachments, Permission: call.DescribeCluster, Handler: call.JSON(a.list),
			Description: "Returns the [Attachments] of a [read replica](../guides/read-replicas.md).",
		},
		{
			Pattern: "POST " + view.PathAttachments, Permission: call.AlterCluster, Handler: call.JSON(a.attach),
			Description: "Takes a [NewAttachment], and returns the [Attachment] once its topics exist. For an attached " +
				"cluster, it replaces the URL and the pattern.",
		},
		{
			Pattern: "DELETE " + view.PathAttachments + "/{cluster}", Permission: call.AlterCluster,
			Handler:     call.JSON(a.detach),
			Description: "Removes the topics of an attached cluster. Its bucket does not change.",
		},
	}
}

func (a *Attachments) list(r *http.Request, c *call.Caller) (view.Attachments, error) {
	all := a.Describe(r.Context(), c.SeesTopic)
	return view.Attachments{Attachments: all, Change: c.Change(access.Alter, acl.Cluster())}, nil
}

func (a *Attachments) attach(r *http.Request, c *call.Caller) (view.Attachment, error) {
	var request view.NewAttachment
	if err := call.Read(r, &request); err != nil {
		return view.Attachment{}, err
	}
	if endpoint := a.Endpoints.Unlisted(request.URL); endpoint != "" {
		c.Audit("attachment with an unlisted endpoint requested", "endpoint", endpoint)
	}
	if err := a.Endpoints.Check(request.URL); err != nil {
		return view.Attachment{}, call.Reject(http.StatusBadRequest, "%s", err)
	}
	status, err := a.Client.Attach(r.Context(), attach.Request{
		URL: request.URL, Cluster: request.Cluster, Topics: request.Pattern, Prefix: request.Prefix,
	})
	if err != nil {
		return view.Attachment{}, attachRejection(err)
	}
	c.Audit("cluster attached", "source", status.Cluster, "url", status.URL, "topics", status.Topics,
		"prefix", status.Prefix)
	return a.describe(status, c.SeesTopic), nil
}

func (a *Attachments) detach(r *http.Request, c *call.Caller) (view.Done, error) {
	cluster := r.PathValue("cluster")
	if err := a.Client.Detach(r.Context(), cluster); err != nil {
		return view.Done{}, attachRejection(err)
	}
	c.Audit("cluster detached", "source", cluster)
	return call.Done("Detached cluster %s.", cluster)
}

func attachRejection(err error) error {
	return call.Reject(call.StatusOf(err), "%s", withoutAttachCode(err.Error()))
}

// withoutAttachCode removes the standard descriptions of some Kafka error codes from an error message, because they
// would wrongly blame a client library or a disk.
func withoutAttachCode(text string) string {
	for _, code := range []kafka.Errno{kafka.InvalidRequest, kafka.KafkaStorageError, kafka.UnsupportedVersion} {
		text = strings.ReplaceAll(text, ": "+code.Error(), "")
	}
	return text
}
