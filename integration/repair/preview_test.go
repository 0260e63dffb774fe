//go:build integration

package repair

import (
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

func TestRestorePreviewCountsTheObjectsThatHealthReports(t *testing.T) {
	for name, find := range map[string]func(objectCluster){
		"a read has found it": func(c objectCluster) { c.FetchAt(4, "", 0) },
		"a verification of the listing follows one of the data": func(c objectCluster) {
			c.verify()
			c.Member(4).Post(view.PathVerify+"?depth=listing", "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSealedObjects(t, nil, func(c objectCluster) {
				c.upload(3)
				c.evict()
				c.verify()
				c.damage(c.Segments()[0], "corrupt")
				find(c)
				c.Sleep(5 * time.Second)
				testbed.ExpectWords(c.T, c.Findings(4), "objects_damaged", "offsets 0 to 19 of t-0")
				if preview := testbed.GetJSON[view.RestorePreview](c.Cluster, 4, view.PathRestore); preview.Damaged != 1 ||
					preview.Risk.State != "damaged" {
					c.Errorf("the preview has %d damaged objects and %d lost records, and was verified at %d",
						preview.Damaged, preview.Lost, preview.VerifiedAt)
				}
			})
		})
	}
}
