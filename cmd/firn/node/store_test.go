package node

import (
	"testing"

	"github.com/firnlog/firn"
)

func TestStoreInTheStartupLog(t *testing.T) {
	local := "file://" + t.TempDir()
	for store, want := range map[string]string{
		local: local, "file:///dev": "file:///dev", "s3://bucket/tmp": "s3://bucket/tmp", "s3://me:secret@bucket": "(hidden)",
	} {
		cfg, err := firn.LoadConfig(firn.Sources{Set: []string{"log.dirs=" + t.TempDir(), "firn.object.store=" + store}})
		if err != nil {
			t.Fatal(err)
		}
		if name, shared := storeName(&cfg), storeSharesDisk(&cfg); name != want || shared != (store == local) {
			t.Errorf("%s is logged as %s; on the node's disk: %v", store, name, shared)
		}
	}
}
