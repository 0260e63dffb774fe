//go:build integration

package integration

import (
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

// Like a process that was paused, the controller has not noticed yet that it has lost its majority.
func TestAnIsolatedControllerDoesNotDecideHTTPRequestsFromItsImage(t *testing.T) {
	for path, method := range map[string]string{
		view.PathLinks + "/l/pause":                                http.MethodPost,
		view.PathHistory + "/t/seal":                               http.MethodPost,
		view.PathAttachments + "/0123456789abcdef0123456789abcdef": http.MethodDelete,
	} {
		inSickCluster(t, testbed.NewestLevel, func(c *testbed.Cluster) {
			former := c.Controller()
			c.Cut(former)
			if status, body := c.HTTP(former, method, path, "{}"); status < http.StatusInternalServerError {
				t.Errorf("%s %s returned %d: %s", method, path, status, body)
			}
			c.Heal()
		})
	}
}

func TestAnIsolatedRegistryLeaderDoesNotAcknowledgeADeletedSchema(t *testing.T) {
	t.Skip("open defect: a repeated registration does not ask the controller, so that producers start without one")
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.ServeRegistry(1, 2, 3)
		c.BeginAt(testbed.NewestLevel, 1, 2, 3)
		c.RegistersAs(1, "s", 1)
		c.AwaitInSync("_schemas")
		former := int(c.Operator(1).Describe("_schemas").Partitions[0].Leader)
		other := c.Others(former)[0]
		c.Cut(former)
		defer c.Heal()
		c.Sleep(time.Minute)
		testbed.Try(c.RegistryAt(other).DeleteSubject(c.Ctx(), "s", sr.SoftDelete)).OrFail(c.T)
		if id, err := c.TryRegister(former, "s"); err == nil {
			t.Errorf("the registration returned id %d, but the subject stays deleted", id)
		}
	})
}
