package s3

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/tiering/objectstore"
)

const classHeader = "X-Amz-Storage-Class"

func TestAStoreDoesNotOpenWithAClassThatCannotBeUsed(t *testing.T) {
	setCredentials(t)
	for _, scheme := range []string{storeurl.S3, storeurl.Minio} {
		for class, want := range map[string]string{
			"GLACIER": "is an archive class", "DEEP_ARCHIVE": "is an archive class", "glacier": "upper-case", "": "upper-case",
			"UNKNOWN": "test storage_class=UNKNOWN (use a class that the store supports",
			"FROZEN":  "restore it",
		} {
			network := newStandIn(t)
			network.intercept = func(request *http.Request, _ []byte) *http.Response {
				switch {
				case request.Header.Get(classHeader) == "UNKNOWN":
					return rejection(400, "InvalidStorageClass", "The storage class you specified is not valid")
				case request.Method == http.MethodGet && strings.HasSuffix(request.URL.Path, "-in-class"):
					return rejection(403, "InvalidObjectState", "The operation is not valid for the object's storage class")
				}
				return nil
			}
			_, _, err := openWith(t, scheme+"://bucket?endpoint=http://store:9000&storage_class="+class, network)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s with %q: %v", scheme, class, err)
			}
		}
	}
}

func TestOnlySegmentsThatStayLongEnoughGetTheClass(t *testing.T) {
	setCredentials(t)
	const day = 24 * time.Hour
	for _, scheme := range []string{storeurl.S3, storeurl.Minio} {
		for class, minimum := range map[string]time.Duration{
			"INTELLIGENT_TIERING": 0, "STANDARD_IA": 30 * day, "GLACIER_IR": 90 * day,
		} {
			network := newStandIn(t)
			var sent []string
			network.intercept = func(request *http.Request, _ []byte) *http.Response {
				if class := request.Header.Get(classHeader); class != "" {
					sent = append(sent, class)
				}
				return nil
			}
			store, _, err := openWith(t, scheme+"://bucket?endpoint=http://store:9000&storage_class="+class, network)
			if err != nil || len(sent) != 1 || len(network.objects) != 0 {
				t.Fatalf("the probe has sent %q and left %d objects: %v", sent, len(network.objects), err)
			}
			clientOf(store).maxSinglePutBytes = 10
			for _, body := range []string{"small", "so large that it is put in parts"} {
				for _, test := range []struct {
					options objectstore.PutOptions
					want    string
				}{
					{objectstore.PutOptions{}, ""},
					{objectstore.PutOptions{Lifetime: objectstore.Forever}, ""},
					{objectstore.PutOptions{Segment: true, Lifetime: minimum - 1}, ""},
					{objectstore.PutOptions{Segment: true, Lifetime: minimum}, class},
				} {
					sent = nil
					err := store.Put(t.Context(), "key", strings.NewReader(body), int64(len(body)), test.options)
					if got := strings.Join(sent, " "); err != nil || got != test.want {
						t.Errorf("%s, %s, %q with %+v: class %q: %v", scheme, class, body, test.options, got, err)
					}
				}
			}
		}
	}
}

func TestOnlyTransitionsToArchivesAreReported(t *testing.T) {
	setCredentials(t)
	for _, scheme := range []string{storeurl.S3, storeurl.Minio} {
		for class, warned := range map[string]bool{
			"STANDARD_IA": false, "INTELLIGENT_TIERING": false, "GLACIER_IR": false, "GLACIER": true, "DEEP_ARCHIVE": true,
			"OWN-TIER": true,
		} {
			network := newStandIn(t)
			network.lifecycle = "<Rule><ID>cool</ID><Status>Enabled</Status><Filter><Prefix></Prefix></Filter><Transition>" +
				"<Days>30</Days><StorageClass>" + class + "</StorageClass></Transition></Rule>"
			_, logged, err := openWith(t, scheme+"://bucket?endpoint=http://store:9000", network)
			if err != nil || strings.Contains(logged.String(), "rule=cool") != warned {
				t.Errorf("%s, %s: %v, logged:\n%s", scheme, class, err, logged)
			}
		}
	}
}

func TestAnArchivedObjectIsNamedAndNotRetried(t *testing.T) {
	setCredentials(t)
	for _, scheme := range []string{storeurl.S3, storeurl.Minio} {
		network, requests := newStandIn(t), 0
		store, _, err := openWith(t, scheme+"://bucket/folder?endpoint=http://store:9000", network)
		if err != nil {
			t.Fatal(err)
		}
		network.intercept = func(*http.Request, []byte) *http.Response {
			requests++
			return rejection(403, "InvalidObjectState", "The operation is not valid for the object's storage class")
		}
		_, err = store.Get(t.Context(), "old.seg", 0, make([]byte, 1))
		if !errors.Is(err, objectstore.ErrArchived) || requests != 1 || !strings.Contains(err.Error(), "bucket/folder/old.seg") ||
			!strings.Contains(err.Error(), "restore it") {
			t.Errorf("%s, %d requests: %v", scheme, requests, err)
		}
	}
}

func TestListAndStatReportTheStorageClass(t *testing.T) {
	setCredentials(t)
	for _, scheme := range []string{storeurl.S3, storeurl.Minio} {
		for reported, want := range map[string]string{"STANDARD": "", "GLACIER": "GLACIER"} {
			network := newStandIn(t)
			store, _, err := openWith(t, scheme+"://bucket?endpoint=http://store:9000", network)
			if err != nil {
				t.Fatal(err)
			}
			network.intercept = func(r *http.Request, _ []byte) *http.Response {
				w := httptest.NewRecorder()
				if r.Method == http.MethodHead {
					w.Header().Set("X-Amz-Storage-Class", reported)
					w.Header().Set("Content-Length", "1")
					w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
				} else {
					_, _ = w.WriteString("<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>old.seg</Key>" +
						"<Size>1</Size><StorageClass>" + reported + "</StorageClass></Contents></ListBucketResult>")
				}
				return w.Result()
			}
			listed := objectstore.ObjectInfo{Class: "not listed"}
			err = store.List(t.Context(), "", "", func(info objectstore.ObjectInfo) error { listed = info; return nil })
			stat, statErr := store.Stat(t.Context(), "old.seg")
			if err != nil || statErr != nil || listed.Class != want || stat.Class != want {
				t.Errorf("%s, %s: listed %+v (%v), stat %+v (%v)", scheme, reported, listed, err, stat, statErr)
			}
		}
	}
}

func TestSplitClass(t *testing.T) {
	for text, want := range map[string][2]string{
		"s3://b/f?storage_class=GLACIER_IR":          {"s3://b/f", "GLACIER_IR"},
		"s3://b/f?region=r&storage_class=GLACIER_IR": {"s3://b/f?region=r", "GLACIER_IR"},
		"s3://b?region=r&endpoint=http://store:9000": {"s3://b?region=r&endpoint=http://store:9000", ""},
	} {
		if rest, class := objectstore.SplitClass(text); [2]string{rest, class} != want {
			t.Errorf("%s: %s and %s", text, rest, class)
		}
	}
}

func TestClassOfShortLivedObjectsAvoidsAColdDefaultAtGoogle(t *testing.T) {
	eachScheme(t, func(t *testing.T, location string, network *standIn) {
		sent := ""
		network.intercept = func(request *http.Request, _ []byte) *http.Response {
			if request.URL.Query().Has("storageClass") {
				return answer(http.StatusOK, "<StorageClass>COLDLINE</StorageClass>")
			}
			if request.Method == http.MethodPut {
				sent = request.Header.Get(classHeader)
			}
			return nil
		}
		network.after = func(_ *http.Request, response *http.Response) *http.Response {
			response.Header.Set("Server", "UploadServer")
			return response
		}
		store, logged, err := openWith(t, location, network)
		if err != nil || !strings.Contains(logged.String(), "class=COLDLINE minimum_days=90") {
			t.Fatalf("%v, logged:\n%s", err, logged)
		}
		if _, err := store.PutIfAbsent(t.Context(), "claim", []byte("x")); err != nil || sent != "STANDARD" {
			t.Errorf("a conditional write has the class %q: %v", sent, err)
		}
		for lifetime, want := range map[time.Duration]string{time.Hour: "STANDARD", objectstore.Forever: ""} {
			err := store.Put(t.Context(), "key", strings.NewReader("x"), 1, objectstore.PutOptions{Segment: true, Lifetime: lifetime})
			if err != nil || sent != want {
				t.Errorf("a segment for %s has the class %q: %v", lifetime, sent, err)
			}
		}
	})
}
