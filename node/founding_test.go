package node

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestFoundingWaitsForAnUnavailableStoreOnlyOnRequest(t *testing.T) {
	const outage = time.Hour
	for name, test := range map[string]struct {
		fault        objectstoretest.Fault
		set          []string
		wait, starts bool
	}{
		"a store that refuses fails the start": {fault: objectstoretest.Refuse()},
		"a store that hangs fails the start":   {fault: objectstoretest.Stall()},
		"the caller wants to wait":             {fault: objectstoretest.Refuse(), wait: true, starts: true},
		"the configuration asks for the check": {
			fault: objectstoretest.Refuse(), set: []string{settings.RefuseOccupied + "=true"}, starts: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg, err := config.Load(config.Sources{DataDir: "data", Set: append(test.set,
					"listeners=PLAINTEXT://broker:9092", "firn.http.listener=broker:9644")})
				if err != nil {
					t.Fatal(err)
				}
				bucket := objectstoretest.NewFaulty(objectstore.NewMemory(), nil,
					objectstoretest.Rule{When: objectstoretest.Always(), Then: test.fault})
				defer time.AfterFunc(outage, func() { bucket.SetRules() }).Stop()
				begun := time.Now()
				n, err := Start(t.Context(), cfg, Dependencies{
					FS: vfs.NewMem(), PebbleFS: pebblevfs.NewMem(), Network: network.NewMemory().Host("broker"),
					Bucket: bucket, WaitForStore: test.wait,
				})
				took := time.Since(begun)
				if err == nil {
					if err := n.Stop(t.Context()); err != nil || !test.starts || took < outage {
						t.Errorf("the node has started after %v, and stopped with %v", took, err)
					}
				} else if test.starts || took != foundingTimeout || !strings.Contains(err.Error(), settings.RefuseOccupied) {
					t.Errorf("after %v: %v", took, err)
				}
			})
		})
	}
}
