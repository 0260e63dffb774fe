package routes

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/query/term"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/tableoption"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/table/exclude"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

// maxTopics limits the topics of one request. It is half of the erasures that may run at a time.
const maxTopics = 32

// parameters are what the URL of a request says.
type parameters struct {
	topics, terms []string
	format        keylist.Format
	undecodable   string
	unrelated     [][]string

	resume, allRows, eraseShared, allowNoMatch bool
}

// parse reads the parameters of a request. It rejects unknown ones: ignoring one such as dry_run would start a real
// erasure.
func parse(r *http.Request, mayResume bool) (p parameters, _ error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	take := func(name string) []string {
		defer query.Del(name)
		return query[name]
	}
	flag := func(name string, allowed bool) bool {
		return allowed && query.Get(name) == "true" && take(name) != nil
	}
	if p.topics = []string{r.PathValue("topic")}; p.topics[0] == "" {
		p.topics = take("topic")
	}
	p.format = cmp.Or(keylist.Format(cmp.Or(take("format")...)), keylist.Text)
	p.resume, p.allRows = flag("resume", mayResume), flag("all_rows", p.format == keylist.Offsets)
	for _, field := range take("field") {
		p.terms = append(p.terms, term.FieldPrefix+field)
	}
	var unrelated []string
	if len(p.terms) > 0 {
		p.undecodable, unrelated = strings.Join(take("undecodable"), ","), take("unrelated_field")
		p.eraseShared = flag("erase_shared", true)
	}
	for _, header := range take("header") {
		p.terms = append(p.terms, term.HeaderPrefix+header)
	}
	p.allowNoMatch = flag("allow_no_match", len(p.terms) > 0)
	if err != nil || len(query) > 0 {
		return p, errors.New("this route takes no parameter but format, field and header, all_rows=true with offsets, " +
			"allow_no_match=true with a field or header, and undecodable, unrelated_field and erase_shared=true with a field")
	}
	if p.unrelated, err = keylist.ParseUnrelated(unrelated, p.terms); err != nil {
		return p, err
	}
	return p, p.check()
}

func (p parameters) check() error {
	switch {
	case !slices.Contains([]string{"", erase.EraseUndecodable, erase.KeepUndecodable}, p.undecodable):
		return errors.New("undecodable must be erase or keep")
	case len(p.topics) == 0 || len(p.topics) > maxTopics:
		return errors.New("name 1 to 32 topics, each with the parameter topic")
	case len(slices.Compact(slices.Sorted(slices.Values(p.topics)))) < len(p.topics):
		return errors.New("a topic is named twice")
	case len(p.topics) > 1 && p.format == keylist.Offsets:
		return errors.New("offsets belong to one topic: erase from each topic with its own file")
	}
	return nil
}

// upload is an authorized request, with one erase.Request for each topic.
type upload struct {
	requests []erase.Request
	salt     string // of the digest of the uploaded file
	resume   bool
}

// read authorizes an erasure request and hashes the lines of its body.
func (a *Erasures) read(r *http.Request, c *call.Caller, mayResume bool) (*upload, error) {
	ctx, cancel := context.WithTimeout(r.Context(), rpc.MaxTimeout)
	defer cancel()
	if err := a.Metadata.CatchUp(ctx); err != nil {
		return nil, err
	}
	p, err := parse(r, mayResume)
	if err != nil {
		return nil, call.Reject(http.StatusBadRequest, "%w", err)
	}
	img, u := a.Metadata.Image(), &upload{resume: p.resume}
	var topics []*image.Topic
	for _, name := range p.topics {
		topic, err := c.Topic(img, name, access.Delete)
		if err != nil {
			return nil, err
		}
		topics, u.requests = append(topics, topic), append(u.requests, erase.Request{
			Topic: topic.Name, Principal: c.Who.Principal, AllRows: p.allRows, Undecodable: p.undecodable,
			Unrelated: p.unrelated, EraseShared: p.eraseShared, AllowNoMatch: p.allowNoMatch,
		})
	}
	hash := func(alias keylist.Alias) error {
		list, proof, err := p.readBody(r.Body, alias)
		if err != nil {
			return call.Reject(http.StatusBadRequest, "%w", err)
		}
		for i := range u.requests {
			u.requests[i].List, u.requests[i].Digest, u.salt = list, proof.Digest, proof.Salt
		}
		return nil
	}
	if p.terms != nil {
		err = hash(nil)
	} else {
		err = a.withKeyDecoders(r.Context(), topics, u.requests, nil, hash)
	}
	for i := 0; i < len(topics) && err == nil; i++ {
		u.requests[i].Table, err = a.tableOf(r.Context(), topics[i], u.requests[i].List)
	}
	return u, err
}

// withKeyDecoders calls use with a function that returns the forms in which the topics' tables store keys, besides
// those of alias. It notes in requests which rows these may fail to match.
func (a *Erasures) withKeyDecoders(ctx context.Context, topics []*image.Topic, requests []erase.Request,
	alias keylist.Alias, use func(keylist.Alias) error,
) (err error) {
	if len(topics) == 0 {
		return use(alias)
	}
	request := &requests[0]
	request.Unreached, err = a.Tables.WithKeyDecoder(ctx, topics[0], func(decode func([][]byte) ([][]byte, error)) error {
		return a.withKeyDecoders(ctx, topics[1:], requests[1:], joinAliases(alias, decode), use)
	})
	for _, copies := range request.Unreached {
		note := "Rows may remain in " + copies + ". Erase such keys again as the table shows them."
		request.Notes = append(request.Notes, note)
	}
	return err
}

func joinAliases(a, b keylist.Alias) keylist.Alias {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	return func(keys [][]byte) ([][]byte, error) {
		first, err := a(keys)
		if err != nil {
			return nil, err
		}
		second, err := b(keys)
		return append(first, second...), err
	}
}

// tableOf describes a topic's table. It fails if that has changed since topic was looked up.
func (a *Erasures) tableOf(ctx context.Context, topic *image.Topic, list *keylist.List) (table erase.Table, _ error) {
	img, export := a.Metadata.Image(), settings.ExportOf(topic.Configs)
	if now, _ := img.TopicInfo(topic.Name); now.ID != topic.ID || settings.ExportOf(now.Configs) != export {
		return table, call.Reject(http.StatusConflict, "the topic or its table changed during the upload: retry")
	}
	if export.Table == "" || list.ByKey() {
		return table, nil
	}
	status, _ := tables.Describe(ctx, a.Brokers, img, topic)
	table.Next = status.Next
	if status.Misfits.Count == 0 { // which counts gaps, before which there are rows too
		table.Start = status.Start
	}
	// An empty setting keeps the fields that the table excludes.
	excluded, _ := tableoption.ParseExclusions(export.Options()[tableoption.Exclude])
	for i := range excluded {
		excluded[i] = strings.TrimSuffix(excluded[i], tableoption.MayBeAbsent)
	}
	fields := exclude.New(append(excluded, status.Excluded...))
	table.Excludes = func(path []string) bool { return fields.Covers(strings.Join(path, ".")) }
	return table, nil
}

// readBody hashes a file. With resume, the first line of the body is the salt of the erasure to resume. The salt is not
// a query parameter, because URLs are logged.
func (p parameters) readBody(body io.Reader, alias keylist.Alias) (*keylist.List, keylist.Proof, error) {
	var salt string
	if p.resume {
		in := bufio.NewReader(body)
		line, err := in.ReadSlice('\n')
		if err != nil {
			return nil, keylist.Proof{}, errors.New("the body must start with a line that has the salt")
		}
		body, salt = in, cmp.Or(string(bytes.TrimSpace(line)), "missing")
	}
	switch {
	case p.terms != nil:
		return keylist.ReadValues(body, p.format, p.terms, salt)
	case p.resume:
		return keylist.Reread(body, p.format, alias, salt)
	}
	return keylist.Read(body, p.format, alias)
}
