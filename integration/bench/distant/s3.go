package distant

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

type response struct {
	status int
	body   [][]byte
}

func document(format string, args ...any) response {
	return response{status: http.StatusOK, body: [][]byte{fmt.Appendf(nil, format, args...)}}
}

func failure(status int, code string) response {
	return response{status: status, body: document("<Error><Code>%s</Code></Error>", code).body}
}

// uploadHeader is the only metadata that firn stores.
const uploadHeader = "X-Amz-Meta-Firn-Upload"

// request is one of the S3 protocol.
type request struct {
	*http.Request
	bucket, key string
	query       url.Values
	body        []byte
	reply       http.Header // of the response
}

// execute does what a request asks for, at once.
func (s *Server) execute(reply http.Header, from *http.Request, body []byte) response {
	r := request{Request: from, query: from.URL.Query(), body: body, reply: reply}
	r.bucket, r.key, _ = strings.Cut(strings.TrimPrefix(from.URL.Path, "/"), "/")
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case r.key != "" && (r.query.Has("uploads") || r.query.Has("uploadId")):
		return s.multipart(r)
	case r.key != "":
		return s.object(r)
	case r.query.Has("list-type") && !r.query.Has("delimiter"):
		return s.list(r)
	case r.query.Has("delete"):
		return s.deleteObjects(r)
	case r.query.Has("versioning"):
		return document("<VersioningConfiguration/>")
	case r.query.Has("lifecycle"):
		return failure(http.StatusNotFound, "NoSuchLifecycleConfiguration")
	case r.query.Has("uploads"): // unfinished uploads end with the process, so nobody has to abort them
		return document("<ListMultipartUploadsResult/>")
	}
	return failure(http.StatusNotImplemented, "NotImplemented")
}

func (s *Server) nextETag() string {
	s.serial++
	return fmt.Sprint("v", s.serial)
}

func (s *Server) object(r request) response {
	objects := s.buckets[r.bucket]
	o := objects.get(r.key)
	switch {
	case r.Method == http.MethodPut && o != nil && r.Header.Get("If-None-Match") == "*":
		return failure(http.StatusPreconditionFailed, "PreconditionFailed")
	case r.Method == http.MethodPut:
		o = &object{key: r.key, parts: [][]byte{r.body}, size: int64(len(r.body)), etag: s.nextETag()}
		s.buckets[r.bucket] = objects.with(o)
		return response{status: http.StatusOK}
	case r.Method == http.MethodDelete:
		s.buckets[r.bucket] = objects.without(r.key)
		return response{status: http.StatusNoContent}
	case o == nil:
		return failure(http.StatusNotFound, "NoSuchKey")
	}
	r.reply.Set("Etag", `"`+o.etag+`"`)
	if r.Header.Get("Range") == "" {
		r.reply.Set(uploadHeader, o.upload)
		return response{status: http.StatusOK, body: o.parts}
	}
	var first, last int64
	if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &first, &last); err != nil || first < 0 ||
		first > last || first >= o.size {
		return failure(http.StatusRequestedRangeNotSatisfiable, "InvalidRange")
	}
	last = min(last, o.size-1)
	r.reply.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", first, last, o.size))
	return response{status: http.StatusPartialContent, body: o.slice(first, last+1)}
}

// maxKeys is the largest page of a listing in Amazon S3.
const maxKeys = 1000

func (s *Server) list(r request) response {
	most, err := strconv.Atoi(r.query.Get("max-keys"))
	if err != nil || most < 1 || most > maxKeys {
		most = maxKeys
	}
	token, err := url.QueryUnescape(r.query.Get("continuation-token"))
	if err != nil {
		return failure(http.StatusBadRequest, "InvalidArgument")
	}
	page, more := s.buckets[r.bucket].list(r.query.Get("prefix"), cmp.Or(token, r.query.Get("start-after")), most)
	var text []byte
	for _, o := range page {
		text = fmt.Appendf(text, "<Contents><Key>%s</Key><Size>%d</Size><ETag>%q</ETag></Contents>",
			url.QueryEscape(o.key), o.size, o.etag)
	}
	if more {
		text = fmt.Appendf(text, "<NextContinuationToken>%s</NextContinuationToken>", url.QueryEscape(page[most-1].key))
	}
	return document("<ListBucketResult><EncodingType>url</EncodingType><IsTruncated>%t</IsTruncated>%s"+
		"</ListBucketResult>", more, text)
}

func (s *Server) deleteObjects(r request) response {
	var wanted struct{ Object []struct{ Key string } }
	if xml.Unmarshal(r.body, &wanted) != nil {
		return failure(http.StatusBadRequest, "MalformedXML")
	}
	for _, o := range wanted.Object {
		s.buckets[r.bucket] = s.buckets[r.bucket].without(o.Key)
	}
	return document("<DeleteResult/>")
}

// upload is an unfinished multipart upload.
type upload struct {
	name  string
	parts map[string][]byte // by their numbers
}

func (s *Server) multipart(r request) response {
	id := r.query.Get("uploadId")
	u := s.uploads[id]
	switch {
	case r.query.Has("uploads"):
		s.serial++
		id = strconv.Itoa(s.serial)
		s.uploads[id] = &upload{name: r.Header.Get(uploadHeader), parts: map[string][]byte{}}
		return document("<InitiateMultipartUploadResult><UploadId>%s</UploadId></InitiateMultipartUploadResult>", id)
	case u == nil:
		return failure(http.StatusNotFound, "NoSuchUpload")
	case r.Method == http.MethodPut:
		u.parts[r.query.Get("partNumber")] = r.body
		r.reply.Set("Etag", `"part"`)
		return response{status: http.StatusOK}
	case r.Method == http.MethodDelete:
		delete(s.uploads, id)
		return response{status: http.StatusNoContent}
	}
	var wanted struct{ Part []struct{ PartNumber string } }
	if xml.Unmarshal(r.body, &wanted) != nil {
		return failure(http.StatusBadRequest, "MalformedXML")
	}
	o := &object{key: r.key, upload: u.name, etag: s.nextETag()}
	for _, part := range wanted.Part {
		data, found := u.parts[part.PartNumber]
		if !found {
			return failure(http.StatusBadRequest, "InvalidPart")
		}
		o.parts, o.size = append(o.parts, data), o.size+int64(len(data))
	}
	s.buckets[r.bucket] = s.buckets[r.bucket].with(o)
	delete(s.uploads, id)
	return document("<CompleteMultipartUploadResult/>")
}
