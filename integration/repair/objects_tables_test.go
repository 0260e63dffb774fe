//go:build integration

package repair

import (
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
)

func TestObjectThatAManagedTableCannotReadIsRepaired(t *testing.T) {
	withSealedObjects(t, nil, func(c objectCluster) {
		sent := c.upload(3)
		c.damage(c.Segments()[1], "corrupt")
		c.Configure(4, "t", testbed.ExportedTo("web.t")...)
		c.Sleep(2 * time.Minute)
		findings := c.Findings(4)
		c.evict()
		if code := c.FetchAt(4, "", 20).ErrorCode; code != 0 {
			c.Fatalf("local retention has deleted the last intact copy of offset 20 (error %d), after health had found%s",
				code, findings)
		}
		c.AwaitRows("web.t", len(sent))
	})
}
