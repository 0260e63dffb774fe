//go:build integration

package tiered

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/testbed"
)

func TestATableContinuesOnceItsSchemaContextIsNamed(t *testing.T) {
	url := "firn.console.schema.registry.url=http://" + testbed.HostName(1) + ":8081"
	for name, settings := range map[string][]string{"own registry": nil, "registry URL": {url}} {
		t.Run(name, func(t *testing.T) { testbed.InCluster(t, 1, 1, settings, exportFromContexts) })
	}
}

func exportFromContexts(c *testbed.Cluster) {
	c.ServeRegistry(1)
	c.Begin(1)
	produce := func(topic, key, value string) {
		record := &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}
		testbed.Must(c.T, c.Client().ProduceSync(c.Ctx(), record).FirstErr())
	}
	c.CreateTopic(testbed.SchemasTopic, 1, map[string]string{"cleanup.policy": "compact"})
	for _, v := range [][2]string{
		{"home-value", "pounds"}, {":.eu:home-value", "euros"}, {"away-value", "pounds"}, {":.eu:away-value", "euros"},
	} {
		produce(testbed.SchemasTopic, fmt.Sprintf(`{"keytype":"SCHEMA","subject":%q,"version":1}`, v[0]),
			fmt.Sprintf(`{"id":1,"schema":%q}`, testbed.NamedSchema(v[1]).Schema))
	}
	for _, table := range []struct{ topic, context, has, lacks string }{
		{"home", ".", "pounds", "euros"}, {"away", ".eu", "euros", "pounds"},
	} {
		c.CreateTopic(table.topic, 1, nil)
		produce(table.topic, "k", "\x00\x00\x00\x00\x01\x64")
		c.Configure(1, table.topic, append(testbed.ExportedTo("web."+table.topic), "firn.export.schema=registry")...)
		c.AwaitTable(1, table.topic, "failing", "set firn.export.schema.context on the topic")
		c.Configure(1, table.topic, "firn.export.schema.context=.misspelled")
		c.AwaitTable(1, table.topic, "failing", "no schemas")
		c.Configure(1, table.topic, "firn.export.schema.context="+table.context)
		c.AwaitRows("web."+table.topic, 1)
		loaded := testbed.Try(testbed.TableIn(c.Bucket, "web."+table.topic).Load(c.Ctx())).OrFail(c.T)
		if got := fmt.Sprint(loaded.Schemas); !strings.Contains(got, table.has) || strings.Contains(got, table.lacks) {
			c.Errorf("the table of %s has the schemas %s", table.topic, got)
		}
	}
}
