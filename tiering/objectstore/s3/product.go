package s3

import (
	"net/http"
	"strings"
	"sync/atomic"
)

// product identifies the server software behind an endpoint. It is used only for behavior that cannot be probed with a
// request.
type product int32

const (
	unknownProduct product = iota
	amazonS3
	googleStorage
	minioServer
	ceph
	seaweedFS
)

// productOf identifies the server software from the headers of a response, which works with any host name.
func productOf(header http.Header) product {
	switch server := header.Get("Server"); {
	case server == "AmazonS3":
		return amazonS3
	case server == "UploadServer", header.Get("X-Guploader-Uploadid") != "":
		return googleStorage
	case strings.HasPrefix(server, "MinIO"):
		return minioServer
	case strings.HasPrefix(server, "Ceph"):
		return ceph
	case strings.HasPrefix(server, "SeaweedFS"):
		return seaweedFS
	}
	return unknownProduct
}

// keptCopies describes the deleted data that a product may keep out of reach of the S3 API, or returns "".
func (p product) keptCopies() string {
	switch p {
	case googleStorage:
		return "soft-deleted objects, which Google Cloud Storage keeps for 7 days by default (firn cannot read the " +
			"policy; `gcloud storage buckets update --clear-soft-delete` disables it for later deletions)"
	case minioServer:
		return "unfinished multipart uploads, which MinIO does not list and by default deletes after a day"
	case ceph:
		return "deleted objects that Ceph's garbage collection has not removed yet"
	case seaweedFS:
		return "SeaweedFS volumes, until they are vacuumed"
	}
	return ""
}

// requestKind returns the metric label of a request. The labels follow the request types in providers' price lists.
func requestKind(request *http.Request) string {
	query := request.URL.Query()
	switch {
	case query.Has("uploads") && request.Method == http.MethodGet:
		return "list_uploads"
	case query.Has("uploads"):
		return "create_upload"
	case query.Has("uploadId"):
		return map[string]string{http.MethodPut: "upload_part", http.MethodPost: "complete_upload",
			http.MethodDelete: "abort_upload"}[request.Method]
	case query.Has("list-type"), query.Has("versions"):
		return "list_objects"
	case query.Has("delete"):
		return "delete_objects"
	case query.Has("versioning"), query.Has("lifecycle"), query.Has("location"), query.Has("replication"),
		query.Has("intelligent-tiering"), query.Has("storageClass"):
		return "get_bucket"
	}
	return strings.ToLower(request.Method) + "_object"
}

// recognizer is an http.RoundTripper that records the server software most recently identified from response headers.
type recognizer struct {
	next   http.RoundTripper
	server atomic.Int32
}

// RoundTrip implements http.RoundTripper.
func (r *recognizer) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.next.RoundTrip(request)
	if err == nil {
		if named := productOf(response.Header); named != unknownProduct {
			r.server.Store(int32(named))
		}
	}
	return response, err
}

func (r *recognizer) product() product { return product(r.server.Load()) }
