//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAnUndoBringsBackTheSchemasOfAnotherRegistry(t *testing.T) {
	inCluster(t, 1, 3, []string{"firn.tier.roll.ms=2000"}, func(c *cluster) {
		c.begin(1, 2, 3)
		c.createOn([]int{1}, schemasTopic, map[string]string{"remote.storage.enable": "true"})
		must(c.t, c.client().ProduceSync(c.context(), &kgo.Record{
			Topic: schemasTopic, Key: []byte(`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}`),
			Value: []byte(`{"id":1,"schema":"\"int\""}`),
		}).FirstErr())
		c.sleep(20 * time.Second)
		must(c.t, try(c.admin().DeleteRecords(c.context(), kadm.Offsets{schemasTopic: {0: {At: 1}}})).orFail(c.t).Error())
		c.serveRegistry(4)
		c.begin(4)
		c.expectSubjects(4)
		if id, err := c.tryRegister(4, "b"); err == nil {
			c.t.Errorf("id %d was assigned while records were hidden", id)
		} else {
			c.registryError(42205, "firn undo records")(id, err)
		}

		c.expectResponse(4, "POST /api/v1/undo/records/"+schemasTopic, 200)
		c.sleep(2 * time.Second)
		c.expectSubjects(4, "a")
		c.registersAs(4, "b", 2)
	})
}
