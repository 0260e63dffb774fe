//go:build integration

package importer

import (
	"fmt"
	"testing"
)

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
