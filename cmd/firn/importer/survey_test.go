//go:build integration

package importer

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestSurveyTakesTheTypesFromOtherObjectsThanArchivedOnes(t *testing.T) {
	u, bucket := newUser(t), objectstoretest.NewArchive(t).Listen()
	line := "import t " + bucket.URL("s3", "in/") + " --create"
	for n := range surveyedObjects {
		bucket.Put(fmt.Sprintf("in/cold-%d.csv", n), []byte("zip,n\n01234,1\n"))
	}
	bucket.Put("in/warm-1.csv", []byte("zip,n\n01234,1\n"))
	u.firn(line, 0)
	bucket.Reject = func(_ objectstore.Operation, key string) int {
		if strings.Contains(key, "cold") {
			return http.StatusConflict
		}
		return 0
	}
	bucket.Put("in/warm-2.csv", []byte("zip,n\n10002,2\n"))
	u.firn(line, 0, "imported 1 record", "cold-0.csv: warning: it is imported and archived")
	u.has("t", "%v", strings.Repeat(`{"zip":"01234","n":1}`+"\n", surveyedObjects+1)+`{"zip":"10002","n":2}`+"\n")
	bucket.Put("in/cold-new.csv", []byte("zip,n\n10003,3\n"))
	u.firn(line, 1, "cold-new.csv", "lifecycle rule")
}

func TestSurveyKeepsTheCSVTypesOfObjectsFromRunToRun(t *testing.T) {
	u := newUser(t)
	bucket := t.TempDir()
	line := "import t file://" + bucket + "/ --create"
	save(t, bucket+"/1.csv", "zip,n\n01234,1\n10001,2\n")
	u.firn(line, 0)
	save(t, bucket+"/2.csv", "zip,n\n10002,3\n")
	u.firn(line, 0)
	u.has("t", "%v", `{"zip":"01234","n":1}`+"\n"+`{"zip":"10001","n":2}`+"\n"+`{"zip":"10002","n":3}`+"\n")
}

func TestSurveyLeavesNoFileWithoutTheCheckOfItsFields(t *testing.T) {
	u := newUser(t)
	for n := range surveyedFiles {
		save(t, fmt.Sprintf("d/%03d.json", n), fmt.Sprintf(`{"id":%d}`, n))
	}
	save(t, "d/z.json", `{"user":1}`)
	u.firn("import t d --create --key id", 1, `none of the first rows has a field "id"`)
}
