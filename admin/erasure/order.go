package erasure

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
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/access"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

const (
	// maxOrders limits concurrent erasure requests, including dry runs. Building the largest key list takes about 150 MB.
	maxOrders = 2
	// uploadTimeout limits the time to receive a file of keys.
	uploadTimeout = 10 * time.Minute
)

// Metadata is the cluster's metadata.
type Metadata interface {
	Image() *image.Image
	CatchUp(ctx context.Context) error
}

// API serves view.PathErasures.
type API struct {
	Metadata Metadata
	Eraser   *erase.Eraser
	Tables   *tables.Manager
	Brokers  rpc.Brokers
}

// Routes returns the erasure routes.
func (a *API) Routes() []call.Route {
	orders := limit.NewGate(maxOrders)
	return []call.Route{
		{
			Pattern: "GET " + view.PathErasures, Permission: call.DescribeCluster, Handler: call.JSON(a.list),
			Description: "Returns the [Erasures] of the topics with Describe.",
		},
		{
			Pattern: "GET " + view.PathErasures + "/{id}", Permission: call.DescribeCluster, Handler: call.JSON(a.one),
			Description: "Returns an [Erasure] of a topic with Describe.",
		},
		{
			Pattern: "POST " + view.PathErase + "/{topic}", Permission: call.AlterCluster,
			Handler: withFile(orders, call.UntimedJSON(a.order)), StreamsBody: true,
			Description: "Starts an [Erasure]. The body is a file with one key or `partition:offset` on each line. " +
				"`format`: `text`, `hex`, `base64` or `offsets`. It also needs Delete on the topic. With `resume=true`, " +
				"the body is a line with an earlier order's salt and then its file, which replaces a lost key list. " +
				"With `all_rows=true`, the topic's table loses every row at the offsets, also those of other records. " +
				"The status is 409 if erasing the offsets would make an older value current in a compacted topic, " +
				"or if it is unclear which rows they stand for.",
		},
		{
			Pattern: "POST " + view.PathErasureDryRun + "/{topic}", Permission: call.AlterCluster,
			Handler: withFile(orders, call.UntimedJSON(a.dryRun)), StreamsBody: true,
			Description: "Takes the body, `format` and `all_rows` of an erasure, reads the whole topic and returns an " +
				"[ErasureEstimate]. It also needs Delete on the topic.",
		},
	}
}

// withFile wraps a handler that receives a file of keys. It limits concurrent requests, and extends the listener's
// timeouts, which are too short for a large file.
func withFile(orders *limit.Gate, handler call.Handler) call.Handler {
	return func(w http.ResponseWriter, r *http.Request, c *call.Caller) error {
		if !orders.TryEnter() {
			return call.Reject(http.StatusServiceUnavailable, "this node is busy with %d other files of keys: retry later",
				maxOrders)
		}
		defer orders.Leave()
		// If these fail, the listener's timeouts apply.
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(uploadTimeout))
		_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})
		return handler(w, r, c)
	}
}

// read authorizes an erasure request and hashes the keys in its body. It also returns the salt used for request.Digest,
// the digest of the uploaded file.
func (a *API) read(r *http.Request, c *call.Caller, resume bool) (request erase.Request, salt string, err error) {
	ctx, cancel := context.WithTimeout(r.Context(), rpc.MaxTimeout)
	defer cancel()
	if err := a.Metadata.CatchUp(ctx); err != nil {
		return request, "", err
	}
	topic, err := c.Topic(a.Metadata.Image(), r.PathValue("topic"), access.Delete)
	if err != nil {
		return request, "", err
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	format := cmp.Or(keylist.Format(query.Get("format")), keylist.Text)
	if resume {
		query.Del("resume")
	}
	if request.AllRows = format == keylist.Offsets && query.Get("all_rows") == "true"; request.AllRows {
		query.Del("all_rows")
	}
	// Reject unknown parameters: ignoring one such as dry_run would start a real erasure.
	if query.Del("format"); err != nil || len(query) > 0 {
		return request, "", call.Reject(http.StatusBadRequest, "this route takes no parameter but format, and "+
			"all_rows=true with offsets")
	}
	var proof keylist.Proof
	hash := func(decode func([][]byte) ([][]byte, error)) (err error) {
		if request.List, proof, err = readBody(r.Body, format, decode, resume); err != nil {
			return call.Reject(http.StatusBadRequest, "%w", err)
		}
		return nil
	}
	if request.Unreached, err = a.Tables.WithKeyDecoder(r.Context(), topic, hash); err != nil {
		return request, "", err
	}
	now, _ := a.Metadata.Image().TopicInfo(topic.Name)
	if now.ID != topic.ID || settings.ExportOf(now.Configs) != settings.ExportOf(topic.Configs) {
		return request, "", call.Reject(http.StatusConflict, "the topic or its table changed during the upload: retry")
	}
	request.Topic, request.Principal, request.Digest = topic.Name, c.Who.Principal, proof.Digest
	return request, proof.Salt, nil
}

// readBody hashes a file of keys. With resume, the first line of the body is the salt of the erasure to resume. The
// salt is not a query parameter, because URLs are logged.
func readBody(body io.Reader, format keylist.Format, alias keylist.Alias, resume bool) (
	*keylist.List, keylist.Proof, error,
) {
	if !resume {
		return keylist.Read(body, format, alias)
	}
	in := bufio.NewReader(body)
	salt, err := in.ReadSlice('\n')
	if err != nil {
		return nil, keylist.Proof{}, errors.New("the body must start with a line that has the salt")
	}
	return keylist.Reread(in, format, alias, string(bytes.TrimSpace(salt)))
}

// notes returns warnings for the user about an erasure request, such as table rows that it may fail to erase.
func notes(request erase.Request) []string {
	list := request.List.Notes()
	for _, copies := range request.Unreached {
		list = append(list, "Rows may remain in "+copies+". Erase such keys again as the table shows them.")
	}
	return list
}

func (a *API) order(r *http.Request, c *call.Caller) (view.Erasure, error) {
	resume, start := r.URL.Query().Get("resume") == "true", a.Eraser.Start
	if resume {
		start = a.Eraser.Resume
	}
	request, salt, err := a.read(r, c, resume)
	if err != nil {
		return view.Erasure{}, err
	}
	status, err := start(r.Context(), request)
	if errors.Is(err, erase.ErrOtherFile) || errors.Is(err, erase.ErrRevival) || errors.Is(err, erase.ErrAmbiguousRows) {
		err = call.Reject(http.StatusConflict, "%w", err)
	}
	if err != nil {
		return view.Erasure{}, err
	}
	shown := show(status, c.SeesTopic)
	shown.Salt = salt
	shown.Notes = slices.Concat(notes(request), a.Eraser.Notes(a.Metadata.Image(), status.TopicID, request))
	c.Audit("erasure ordered", "topic", shown.Topic, "id", shown.ID, "entries", shown.Entries)
	return shown, nil
}

func (a *API) dryRun(r *http.Request, c *call.Caller) (view.ErasureEstimate, error) {
	request, _, err := a.read(r, c, false)
	if err != nil {
		return view.ErasureEstimate{}, err
	}
	found, err := a.Eraser.DryRun(r.Context(), request)
	found.Notes = slices.Concat(notes(request), found.Notes)
	return view.ErasureEstimate{
		Topic: request.Topic, ByOffset: request.List.ByOffset(), Entries: found.Entries, Unmatched: found.Unmatched,
		Records: found.Records, Objects: found.Objects, Bytes: found.Bytes,
		Notes: append([]string{}, found.Notes...), Obstacles: append([]string{}, found.Obstacles...),
	}, err
}
