package routes

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/cluster/link/check"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// LinkMetadata is the subset of the metastore that the link routes use.
type LinkMetadata interface {
	link.Controller
	CatchUp(ctx context.Context) error
	Propose(ctx context.Context, cmd command.Command) (any, error)
}

// Links serves view.PathLinks.
//
// It also describes the links for health checks and metrics. The links themselves are run by the controller and the
// partition leaders, in package cluster/link.
type Links struct {
	Metadata LinkMetadata
	// Check connects to a link's source cluster and reports any problems. The link need not exist yet.
	Check func(context.Context, *image.Link) check.Report
}

// Routes returns the link routes.
func (a *Links) Routes() []call.Route {
	const one = view.PathLinks + "/{name}"
	change := func(pattern string, handler call.Handler, description string) call.Route {
		return call.Route{Pattern: pattern, Permission: call.AlterCluster, Handler: handler, Description: description}
	}
	return []call.Route{
		{
			Pattern: "GET " + view.PathLinks, Permission: call.DescribeCluster, Handler: call.JSON(a.list),
			Description: "Returns the [Links]. See [cluster links](../guides/links.md).",
		},
		{
			Pattern: "GET " + one, Permission: call.DescribeCluster, Handler: call.JSON(a.get),
			Description: "Returns a [Link].",
		},
		change("POST "+one, slow(a.create), "Takes [LinkOptions], and returns the new [Link] once its topics exist."),
		change("DELETE "+one, call.JSON(a.remove), "Deletes a link. Topics that were not promoted stay read-only."),
		change("POST "+one+"/check", slow(a.check), "Takes the [LinkOptions] of a new link, or `{}` for an existing one, "+
			"and returns a [LinkCheck]. It changes nothing, but connects to the source."),
		change("POST "+one+"/promote", a.servePromote,
			"Takes a [LinkChange], and returns a [LinkPromotion] once the topics are open."),
		change("POST "+one+"/pause", slow(a.pause), "Takes a [LinkChange], and pauses copying."),
		change("POST "+one+"/resume", slow(a.resume), "Takes a [LinkChange], and resumes copying."),
		change("POST "+one+"/users", call.JSON(a.users), "Takes [LinkUsers], and returns [LinkUserResults]."),
	}
}

func (a *Links) client() link.Client { return link.Client{Controller: a.Metadata} }

// slow is like call.JSON, with the longer timeout that requests to a link's source cluster need.
func slow[T any](handle func(*http.Request, *call.Caller) (T, error)) call.Handler {
	return call.UntimedJSON(func(r *http.Request, c *call.Caller) (T, error) {
		ctx, cancel := context.WithTimeout(r.Context(), sourceTimeout)
		defer cancel()
		return handle(r.WithContext(ctx), c)
	})
}

func (a *Links) list(r *http.Request, c *call.Caller) (view.Links, error) {
	return view.Links{Links: a.status(r, c), Change: c.Change(access.Alter, acl.Cluster())}, nil
}

func (a *Links) status(r *http.Request, c *call.Caller) []view.Link {
	all := a.describeAll(r.Context(), linkStatusTimeout, sightOf(c))
	return withDeleted(all, a.Metadata.Image(), sightOf(c))
}

func (a *Links) get(r *http.Request, c *call.Caller) (view.Link, error) {
	name := r.PathValue("name")
	if _, found := a.Metadata.Image().Link(name); !found { // this node's metadata may not include a new link yet
		if _, err := a.stored(r); err != nil && len(a.Metadata.Image().LinkTopics(name)) == 0 {
			return view.Link{}, err
		}
	}
	all := a.status(r, c)
	if i := slices.IndexFunc(all, func(l view.Link) bool { return l.Name == name }); i >= 0 {
		return all[i], nil
	}
	return view.Link{}, linkNotFound(name)
}

// stored brings the node's metadata up to date, and returns the link named in the request path. It fails with 404 if
// there is no such link.
func (a *Links) stored(r *http.Request) (*image.Link, error) {
	if err := a.Metadata.CatchUp(r.Context()); err != nil {
		return nil, fmt.Errorf("failed to reach the controller: %w", err)
	}
	if stored, found := a.Metadata.Image().Link(r.PathValue("name")); found {
		return stored, nil
	}
	return nil, linkNotFound(r.PathValue("name"))
}

func linkNotFound(name string) error {
	return call.Reject(http.StatusNotFound, "link %.100q does not exist: `firn link status` lists the links", name)
}

func linkRejection(err error) error {
	return call.Reject(call.StatusOf(err), "%s", withoutLinkCode(err.Error()))
}

// withoutLinkCode removes the standard descriptions of some generic Kafka error codes from an error message, because
// they add no information.
func withoutLinkCode(text string) string {
	for _, code := range []kafka.Errno{
		kafka.InvalidRequest, kafka.ResourceNotFound, kafka.PolicyViolation, kafka.UnsupportedVersion,
	} {
		text = strings.ReplaceAll(text, ": "+code.Error(), "")
	}
	return text
}
