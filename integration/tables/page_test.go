//go:build integration

package tables

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/launch"
)

func TestTheExamplesOfThePageRun(t *testing.T) {
	s := withFirn(t, "firn.registry.listener=127.0.0.1:0")
	s.flights("-p 2")
	s.runPage()
}

// runPage runs the examples of docs/guides/export-import.md in order. It leaves those with Spark in examples.json.
func (s *site) runPage() {
	server := s.startS3()
	bucket := regexp.MustCompile(`"?s3://lake/([\w-]+)"?`)
	page := bucket.ReplaceAllString(string(must(os.ReadFile("../../docs/guides/export-import.md"))), `"`+launch.S3URL(server, "${1}")+`"`)
	var examples [][]string
	kinds := map[string]bool{}
	for _, block := range regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```").FindAllStringSubmatch(page, -1) {
		switch kind, text := block[1], block[2]; kind {
		case "text", "json", "yaml":
		case "sh", "sql", "python":
			if kind == "python" && strings.Contains(text, "spark.") {
				kind = "spark"
			}
			examples, kinds[kind] = append(examples, []string{kind, text}), true
		default:
			s.Fatalf("nothing runs a block of the kind %q:\n%s", kind, text)
		}
	}
	if len(kinds) != 4 {
		s.Fatalf("the page has examples of %v only", kinds)
	}
	s.save("examples.json", string(must(json.Marshal(examples))))
	s.python("examples")
}
