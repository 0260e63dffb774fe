//go:build integration

package guards

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/registry"
	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/memory"
)

func TestNoKafkaRequestCostsMoreThanIsReserved(t *testing.T) {
	var longSessions []string
	for _, kind := range []string{"consumer", "share", "streams"} {
		longSessions = append(longSessions, "group."+kind+".max.session.timeout.ms=3600000", "group."+kind+".session.timeout.ms=3600000")
	}
	node := startNode(t, longSessions...)
	c := connect(t, node, admin)
	id, rows, groups := c.createTopic(t, "t", 10), kafkaRows(), 0
	c.startCoordinators(t)
	populate(t, c, id)
	for _, api := range wire.APIs() {
		t.Run(api.Name, func(t *testing.T) {
			row, found := rows[api.Key]
			if !found {
				t.Fatal("the API has no row in kafkaRows")
			}
			names := apitest.Names{Topic: cmp.Or(row.topic, "t"), TopicID: id, Group: cmp.Or(row.group, "classic"), TransactionalID: "any"}
			base := func() kmsg.Request {
				groups++
				if row.group == ownGroup {
					names.Group = fmt.Sprintf("own-%06d", groups)
				}
				if row.build != nil {
					return row.build(names)
				}
				return names.Request(api.Key)
			}
			eachShape(api, base, func(name string, request kmsg.Request) {
				allowed, stranger := connect(t, node, admin), connect(t, node, nobody)
				defer allowed.Close()
				defer stranger.Close()
				if api.Key == wire.KeyShareAcknowledge {
					allowed.must(t, names.Request(wire.KeyShareFetch))
				}
				o := allowed.send(t, request)
				checkCost(t, name, request, o)
				if o.response == nil && api.Key != wire.KeySASLAuthenticate {
					t.Errorf("%s: the connection was closed", name)
				}
				o = stranger.send(t, request)
				checkCost(t, name+", without ACLs", request, o)
				invalid := row.unique && slices.Equal(apitest.Errors(o.response), []kafka.Errno{kafka.InvalidRequest})
				if row.denial != filtered && !invalid && o.response != nil && len(apitest.Denials(o.response)) == 0 {
					t.Errorf("%s: a user without ACLs got %v", name, apitest.Errors(o.response))
				}
				// The node's background work may fall into one measurement.
				if bound := 4*o.sent + memory.Free/2; row.denial == undecoded && o.allocated > bound &&
					connect(t, node, nobody).send(t, request).allocated > bound {
					t.Errorf("%s: denying a request of %d KiB allocated %d KiB", name, o.sent>>10, o.allocated>>10)
				}
			})
		})
	}
}

func TestNoHTTPRequestCostsMoreThanItsBound(t *testing.T) {
	profileHeap(t)
	node := startNodeWith(t, withExporter(), "firn.object.store=file://"+t.TempDir(), "firn.http.pprof=true", "firn.http.metrics.auth=true",
		"firn.backup.interval.ms=0") // its allocations would count as those of a request
	api := endpoint(node.HTTPAddr())
	c := connect(t, node, admin)
	c.startCoordinators(t)
	api.must(t, "POST /api/v1/topics", `{"name":"private","partitions":20,"settings":{"cleanup.policy":"compact"}}`)
	c.must(t, &kmsg.OffsetCommitRequest{Version: 8, Group: private, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: private, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 19}}},
	}})
	endpoint(node.RegistryAddr()).must(t, "POST /subjects/private/versions", schemaBody("PROTOBUF", `syntax="proto3"; message M { repeated M m = 1; }`))
	expanding := base64.StdEncoding.EncodeToString([]byte("\x00\x00\x00\x00\x01\x00" + strings.Repeat("\x0a\x00", 200_000)))
	api.must(t, "POST /api/v1/messages/private", `{"partition":0,"key":"a","value_encoding":"base64","value":"`+expanding+`"}`)
	o := api.createObjects(t, c)
	api.checkRoutes(t, httpPatterns(t), httpRows(o), strings.NewReplacer("{partition}", "0", "{offset}", "0", "{field}", "value", "{cluster}", o.cluster, "{id}", o.pin))
}

func TestNoRegistryRequestCostsMoreThanItsBound(t *testing.T) {
	api, stored := endpoint(startNode(t).RegistryAddr()), schemaBody("JSON", wideJSON(scaled(5000)))
	guid := regexp.MustCompile(`"guid":"(.*?)"`).FindStringSubmatch(api.must(t, "POST /subjects/private/versions", stored))[1]
	rows := registryRows(stored, registerParts(t, api, scaled(200)))
	values := strings.NewReplacer("{id}", "1", "{version}", "1", "{guid}", guid)

	api.must(t, "PUT /config/alias", `{"alias":"private"}`)
	for _, row := range rows {
		if strings.Contains(row.pattern, "/subjects/{subject}") {
			for _, subject := range []string{"alias", ":.:", ":.other:"} {
				api.checkDenial(t, row, row.line(values, subject), stored)
			}
		}
	}
	api.checkRoutes(t, registry.New(nil, nil).WithIdentity(nil, "").Patterns(), rows, values)
}

func TestLargeSchemasAndSubjectsWork(t *testing.T) {
	api := endpoint(startNode(t).RegistryAddr())
	api.must(t, "PUT /config", `{"compatibility":"BACKWARD_TRANSITIVE"}`)
	for _, fields := range []int{5001, 5000} {
		for kind, text := range map[string]string{
			"AVRO":     `{"type":"record","name":"com.example.orders.Order","fields":[` + numbered(`{"name":"field_@","type":["null","string"],"default":null,"doc":"What it means."}`, fields) + `]}`,
			"PROTOBUF": `syntax="proto3"; package com.example.orders; message Order {` + strings.ReplaceAll(numbered(`optional string field_@ = 3@;`, fields), ",", "\n") + `}`,
			"JSON":     wideJSON(fields),
		} {
			api.must(t, "POST /subjects/"+kind+"/versions", schemaBody(kind, text))
		}
	}
	api.must(t, "POST /subjects/whole/versions", schemaBody("JSON", `{"anyOf":[`+numbered(`{"$ref":"p@"}`, 100)+`]}`, registerParts(t, api, 100)))
	for i := range scaled(1000) {
		got := api.must(t, "POST /subjects/long/versions", schemaBody("JSON", fmt.Sprintf(`{"title":"%d"}`, i)))
		if !strings.Contains(got, fmt.Sprintf(`"version":%d,`, i+1)) {
			t.Fatal(got)
		}
	}
}
