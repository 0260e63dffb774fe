package routes

import (
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/metastore/image"
)

// sourceTimeout limits a request that contacts a link's source cluster. It allows for a source with thousands of
// topics.
const sourceTimeout = 3 * time.Minute

func newLink(name string, o view.LinkOptions) *image.Link {
	l := &image.Link{
		Name: name, Topics: o.Topics, Exclude: o.Exclude, Groups: o.Groups, ACLs: o.ACLs, Quotas: o.Quotas, Keep: o.Keep,
		Chain: o.Chain, Rate: o.Rate,
	}
	for _, address := range o.From {
		l.Bootstrap = append(l.Bootstrap, strings.TrimSpace(address))
	}
	return l
}

func optionsOf(l *image.Link) view.LinkOptions {
	return view.LinkOptions{
		From: l.Bootstrap, Topics: l.Topics, Exclude: l.Exclude, Groups: l.Groups, ACLs: l.ACLs, Quotas: l.Quotas,
		Keep: l.Keep, Chain: l.Chain, Rate: l.Rate,
	}
}

func (a *Links) create(r *http.Request, c *call.Caller) (view.Link, error) {
	var options view.LinkOptions
	if err := call.Read(r, &options); err != nil {
		return view.Link{}, err
	}
	status, err := a.client().Create(r.Context(), *newLink(r.PathValue("name"), options))
	if err != nil {
		return view.Link{}, linkRejection(err)
	}
	l := &status.Link
	c.Audit("link created", "link", l.Name, "source", l.SourceCluster, "from", strings.Join(l.Bootstrap, ","),
		"topics", l.Topics, "exclude", l.Exclude, "groups", l.Groups, "acls", l.ACLs, "quotas", l.Quotas, "keep", l.Keep)
	a.awaitChange(r)
	return describeLink(a.Metadata.Image(), &status, sightOf(c)), nil
}

func (a *Links) check(r *http.Request, _ *call.Caller) (view.LinkCheck, error) {
	checked, err := a.linkToCheck(r)
	if err != nil {
		return view.LinkCheck{}, linkRejection(err)
	}
	report := a.Check(r.Context(), checked)
	shown := view.LinkCheck{
		Source: report.SourceClusterID, Version: report.SourceVersion, Brokers: report.Brokers, Topics: report.Topics,
		Partitions: report.Partitions, Groups: report.Groups, Records: report.Records, Bytes: report.Bytes,
		Findings: []view.LinkFinding{},
	}
	for _, f := range report.Findings {
		shown.Findings = append(shown.Findings, view.LinkFinding{
			Severity: string(f.Severity), Code: f.Code, Message: withoutLinkCode(f.Message), Advice: f.Advice,
			Names: append([]string{}, f.Names...), Count: f.Count,
		})
	}
	return shown, nil
}

func (a *Links) linkToCheck(r *http.Request) (*image.Link, error) {
	var options view.LinkOptions
	if err := call.Read(r, &options); err != nil {
		return nil, err
	}
	planned := newLink(r.PathValue("name"), options)
	if len(options.From) > 0 {
		// If the link exists already, use its source cluster id, so that repeating the same check still succeeds.
		stored, found := a.Metadata.Image().Link(planned.Name)
		if found && slices.Equal(stored.Bootstrap, planned.Bootstrap) {
			planned.SourceCluster = stored.SourceCluster
		}
		return planned, nil
	}
	if !reflect.DeepEqual(planned, &image.Link{Name: planned.Name}) {
		return nil, call.Reject(http.StatusBadRequest, "options require --from: an existing link is checked with its own")
	}
	stored, err := a.stored(r)
	if err != nil && call.StatusOf(err) == http.StatusNotFound {
		err = call.Reject(http.StatusNotFound, "link %.100q does not exist: to check a new link, add --from HOST:PORT",
			planned.Name)
	}
	return stored, err
}
