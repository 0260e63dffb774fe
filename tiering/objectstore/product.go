package objectstore

import (
	"net/http"
	"strings"
)

// product is the software behind an endpoint. It is used only for behaviour that no request can test.
type product int32

const (
	unknownProduct product = iota
	amazonS3
	googleStorage
	minioServer
	ceph
	seaweedFS
)

// productOf recognizes a store by the headers of a response, so that it may have any host name.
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
