package routes

import (
	"testing"

	"github.com/firnlog/firn/metastore/image"
)

func TestAShellReadsTheCommandAsItIsMeant(t *testing.T) {
	api := NewRestore(RestoreOptions{Store: "s3://logs/a?endpoint=http://127.0.0.1:9000&region=eu", DataDir: "/data/it's here"})
	const want = `firn restore --store 's3://logs/a?endpoint=http://127.0.0.1:9000&region=eu' ` +
		`--cluster AAAAAAAAAAAAAAAAAAAAAA --data-dir '/data/it'\''s here' --topic a.b`
	if got := api.command(image.Empty(), []string{"a.b"}); got != want {
		t.Error(got)
	}
}
