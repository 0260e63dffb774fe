package simulation

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

func TestEachExemptionHasOneRowAndAUse(t *testing.T) {
	files, err := filepath.Glob("*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	use := regexp.MustCompile(`(?:\b(?:excuse|suspect|suspectUnless|permitLoss)\((?:a, )?|\bexemption :?= )"([^"]*)"`)
	uses := map[string]string{}
	for _, file := range slices.DeleteFunc(files, func(name string) bool { return name == "exemptions_test.go" }) {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range use.FindAllStringSubmatch(string(source), -1) {
			uses[match[1]] = file
		}
	}
	for _, e := range Exemptions() {
		if uses[e.Name] == "" || e.Reason == "" {
			t.Errorf("%s needs a reason, a checker that uses it, and only one row", e.Name)
		}
		delete(uses, e.Name)
	}
	for name, file := range uses {
		t.Errorf("%s uses the exemption %s: add a row to exemptions.go", file, name)
	}
}
