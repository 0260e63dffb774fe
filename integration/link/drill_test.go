//go:build integration

package link

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// registerType registers a primitive Avro type, and returns its id.
func (c *cluster) registerType(kind string) int {
	c.Helper()
	var added struct{ ID int }
	body := c.askRegistry(http.MethodPost, "/subjects/"+kind+"/versions", `{"schema":"\"`+kind+`\""}`)
	c.Must(json.Unmarshal([]byte(body), &added))
	if added.ID == 0 {
		c.Fatal(body)
	}
	return added.ID
}

// runStandby starts with a copy of the topic t and of one schema.
func runStandby(t *testing.T, keep bool, body func(w *world)) {
	runWith(t, layout{
		source: []string{"firn.registry.listener=source1:8081"},
		target: []string{"firn.registry.listener=target1:8081", withBucket},
	}, func(w *world) {
		w.source.registerType("int")
		w.copyWords("a", func(l *image.Link) { l.Keep = keep })
		w.awaitCopied("_schemas")
		body(w)
	})
}

func (w *world) drill() {
	w.promote()
	w.Equal("the id at the standby", w.target.registerType("long"), 2)
	w.target.registerType("float")
	w.Equal("the id at the source", w.source.registerType("string"), 2)
}

func (w *world) awaitSourceSchemas() {
	w.Helper()
	w.awaitStates("_schemas=following t=following")
	w.Equal("schema 2", w.target.askRegistry(http.MethodGet, "/schemas/ids/2/schema", ""), `"string"`)
	w.Equal("subjects", w.target.askRegistry(http.MethodGet, "/subjects", ""), `["int","string"]`)
}

// firn link resume --discard and schema registry: _schemas is copied again, also in an archive. This cluster does not
// assign the discarded ids again.
func TestAPromotionIsUndoneAfterSchemasWereRegisteredHere(t *testing.T) {
	for _, variant := range []string{"standby", "archive", "released", "copy anew"} {
		t.Run(variant, func(t *testing.T) {
			runStandby(t, variant == "archive", func(w *world) {
				w.drill()
				w.target.Write("t", 0, "own")
				if variant == "released" {
					w.Must(w.target.Alter("_schemas", "firn.registry.managed", "false"))
				}
				w.Rejected(w.resumeLink(link.Change{}), kafka.PolicyViolation, "--discard")
				w.Rejected(w.resumeLink(link.Change{Discard: true}, "_schemas"), kafka.PolicyViolation, "with it: t")
				w.Must(w.resumeLink(link.Change{Discard: true, CopyAnew: variant == "copy anew"}))
				w.awaitSourceSchemas()
				w.awaitWords("0:a")
				w.promote()
				w.Equal("an id that the drill has not used", w.target.registerType("double"), 4)
			})
		})
	}
}

func TestAnInterruptedDiscardOfSchemasCanBeRepeated(t *testing.T) {
	runStandby(t, false, func(w *world) {
		w.drill()
		repair := rewrite(w, func(_ *kmsg.DescribeConfigsRequest, response *kmsg.DescribeConfigsResponse) {
			if w.storedState("_schemas", image.LinkStopped) {
				response.Resources = nil
			}
		})
		w.Rejected(w.resumeLink(link.Change{Discard: true}), kafka.PolicyViolation, "repeat the command")
		repair()
		w.Must(w.resumeLink(link.Change{Discard: true}))
		w.awaitSourceSchemas()
	})
}

func TestRecordsThatAreCopiedBesideOwnSchemasAreReported(t *testing.T) {
	runStandby(t, false, func(w *world) {
		w.drill()
		w.Must(w.resumeLink(link.Change{}, "t"))
		w.Eventually("a warning", func() any { return strings.Contains(fmt.Sprint(w.status().Warnings), "wrong schema") }, true)
		w.Must(w.resumeLink(link.Change{Discard: true}, "_schemas"))
		w.awaitSourceSchemas()
	})
}

func TestTheIDsOfLostSchemasAreSkippedAfterTheLinkIsDeleted(t *testing.T) {
	runStandby(t, false, func(w *world) {
		w.cut()
		time.Sleep(time.Second)
		w.source.registerType("long")
		w.forcePromotion()
		w.mustChange(w.target.links().Delete(w.Ctx(), "old"))
		w.Equal("the next id", w.target.registerType("string"), 10_002)
	})
}

func TestADiscardKeepsTheArchivedSchemasThatTheSourceHasLost(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		runStandby(t, true, func(w *world) {
			w.MayEndWith("link_source_written")
			lose := w.checkpointSource()
			w.source.registerType("long")
			w.awaitCopied("_schemas")
			w.promote()
			w.target.registerType("float")
			lose()
			if replaced {
				w.source.registerType("string")
				w.source.registerType("bytes")
			}
			w.Rejected(w.resumeLink(link.Change{Discard: true}), kafka.PolicyViolation, "--keep")
			w.Equal("schema 2", w.target.askRegistry(http.MethodGet, "/schemas/ids/2/schema", ""), `"long"`)
		})
	}
}

func TestADiscardKeepsSchemasUnderALegalHold(t *testing.T) {
	runStandby(t, true, func(w *world) {
		w.MayEndWith("link_truncated")
		w.drill()
		w.target.Write("t", 0, "own")
		for _, held := range []string{"_schemas", "t"} {
			w.Must(w.target.Alter(held, "firn.hold", "true"))
			w.Rejected(w.resumeLink(link.Change{Discard: true}), kafka.PolicyViolation, "hold")
			w.Must(w.target.Alter(held, "firn.hold", "false"))
		}
		w.Must(w.resumeLink(link.Change{Discard: true}))
		w.awaitSourceSchemas()
	})
}
