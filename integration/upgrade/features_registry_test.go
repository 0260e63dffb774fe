//go:build release

package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	oldSchemaID = 41
	oldSchema   = `{"type":"record","name":"Order","fields":[{"name":"item","type":"string"}]}`
	newSchema   = `{"type":"record","name":"Order","fields":[{"name":"item","type":"string"},{"name":"n","type":"int","default":1}]}`
)

// writeOldSchemas writes what a separate registry and a serializer leave in a cluster of the last release.
func (l *load) writeOldSchemas() {
	l.t.Helper()
	_, err := l.admin.CreateTopic(l.t.Context(), 1, 3, map[string]*string{"cleanup.policy": new("compact")}, "_schemas")
	must(l.t, err)
	_, err = l.admin.CreateTopic(l.t.Context(), 1, 3, nil, "orders")
	must(l.t, err)
	producer := l.clientOf([]string{l.broker}, kgo.UnknownTopicRetries(-1))
	defer producer.Close()
	must(l.t, producer.ProduceSync(l.t.Context(),
		&kgo.Record{
			Topic: "_schemas", Key: []byte(`{"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}`),
			Value: fmt.Appendf(nil, `{"subject":"orders-value","version":1,"id":%d,"schema":%q,"deleted":false}`, oldSchemaID, oldSchema),
		},
		&kgo.Record{Topic: "orders", Value: append([]byte{0, 0, 0, 0, oldSchemaID, 2 * 3}, "tea"...)},
	).FirstErr())
}

func (u *upgraded) checkRegistry() {
	registry := func(id int) string { return " --registry http://" + u.fleet.setting(id, "firn.registry.listener") }
	if got := u.firn("", "consume orders -o start -n 1 --decode"+registry(1)); !strings.Contains(got, `{"item":"tea"}`) {
		u.t.Errorf("the old record is decoded as %q", got)
	}
	u.firn(newSchema, "schema add orders-value -"+registry(2))
	var latest struct{ ID, Version int }
	must(u.t, json.Unmarshal([]byte(u.firn("", "schema get orders-value -f json"+registry(3))), &latest))
	if latest.Version != 2 || latest.ID <= oldSchemaID {
		u.t.Errorf("the new schema is %+v, want version 2 with an id above %d", latest, oldSchemaID)
	}
	u.await("the old _schemas topic is uploaded", func(context.Context) bool {
		entries, _ := u.remoteSegments("_schemas")
		return len(entries) > 0 && entries[0].BaseOffset == 0
	})
}
