//go:build integration

package repair

import (
	"testing"
	"time"

	"github.com/firnlog/firn"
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
					preview.Risk.State != "damaged" || preview.Lost != -1 { // a listing does not show corrupt contents
					c.Errorf("the preview has %d damaged objects and %d lost records, and was verified at %d",
						preview.Damaged, preview.Lost, preview.VerifiedAt)
				}
			})
		})
	}
}

func TestRestorePreviewFindsWhatADryRunFinds(t *testing.T) {
	withSealedObjects(t, nil, func(c objectCluster) {
		c.upload(2)
		c.Sleep(5 * time.Minute) // so that a restore does not go back to a checkpoint without the second object
		c.upload(1)
		c.evict()
		c.Sleep(10 * time.Second)
		testbed.ExpectEqual(c.T, "lost", testbed.GetJSON[view.RestorePreview](c.Cluster, 4, view.PathRestore).Lost, 0)
		c.damage(c.Segments()[1], "missing")
		preview := testbed.GetJSON[view.RestorePreview](c.Cluster, 4, view.PathRestore+"?fresh=true&quick=true")
		report := c.Restore(5, firn.RestoreOptions{DryRun: true})
		if preview.Risk.State != report.State || preview.Lost != report.LostOffsets || preview.Lost != 20 ||
			preview.Unreadable != 20 || preview.Topics[0].Offsets != 40 || len(preview.Defects) != 1 {
			c.Errorf("the dry run is %s and loses %d offsets; the preview: %+v", report.State, report.LostOffsets, preview)
		}
	})
}

func TestAFindingSaysWhetherItIsResolved(t *testing.T) {
	for name, resolved := range map[string]bool{"a replica has the records": true, "no replica has them": false} {
		t.Run(name, func(t *testing.T) {
			withSealedObjects(t, nil, func(c objectCluster) {
				c.upload(3)
				if !resolved {
					c.evict()
				}
				c.damage(c.Segments()[2], "missing")
				c.verify()
				c.Sleep(time.Minute)
				found := testbed.GetJSON[view.Verification](c.Cluster, 4, view.PathVerify).Findings
				if len(found) != 1 || found[0].Resolved != resolved || (found[0].Advice == "") != resolved {
					c.Errorf("%+v", found)
				}
				c.CreateOn([]int{4}, "u", map[string]string{"remote.storage.enable": "true"})
				c.Member(4).Post(view.PathVerify+"?depth=listing&topic=u", "")
				c.Sleep(time.Second)
				row := testbed.GetJSON[view.History](c.Cluster, 4, view.PathHistory).Topics[0]
				testbed.ExpectEqual(c.T, "no findings after a verification of another topic", row.Findings == 0, resolved)
			})
		})
	}
}
