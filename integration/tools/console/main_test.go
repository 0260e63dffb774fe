package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/evanw/esbuild/pkg/api"
)

// The gzip files are held against these by the tests of admin/console: Go's releases pack the same text differently.
func TestTheBundleIsWhatTheSourcesGive(t *testing.T) {
	options, err := buildOptions()
	if err != nil {
		t.Fatal(err)
	}
	result := api.Build(options)
	if err := problems(result); err != nil {
		t.Fatal(err)
	}
	for _, file := range result.OutputFiles {
		if committed, err := os.ReadFile(file.Path); err != nil || !bytes.Equal(committed, file.Contents) {
			t.Errorf("%s is not what the sources give: run `go generate ./admin/console`", filepath.Base(file.Path))
		}
	}
	if there, _ := filepath.Glob(folder + "/assets/*"); len(there) != 2*len(result.OutputFiles) {
		t.Errorf("%d files are made, each with its gzip, and there are %q", len(result.OutputFiles), there)
	}
}
