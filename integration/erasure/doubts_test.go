//go:build integration

package erasure

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

// expectRefusal checks that an order and its dry run are refused for the same reason, which has some words.
func (e *erasing) expectRefusal(query, file string, words ...string) {
	e.Helper()
	var estimate view.ErasureEstimate
	e.Must(json.Unmarshal([]byte(e.post(1, view.PathErasureDryRun+"/t?"+query, file, 200)), &estimate))
	testbed.ExpectWords(e.T, estimate.Refusal, words...)
	quoted := string(testbed.Try(json.Marshal(estimate.Refusal)).OrFail(e.T))
	e.post(1, view.PathErase+"/t?"+query, file, 409, quoted)
	testbed.ExpectEqual(e.T, "erasures", len(e.Inspect(1).Image().Erasures), 0)
}

// expire removes all records of t for good, once its table has them.
func (e *erasing) expire(records int) {
	e.ExpectResponse(1, "POST "+view.PathHistory+"/t/seal", 200)
	e.Within(5*time.Minute, "the records are uploaded", func() bool { return len(e.segmentKeys()) > 0 })
	e.AwaitRows("web.t", records)
	e.Must(e.DeleteBelow(int64(records)))
	e.ExpectResponse(1, "POST "+view.PathUndoDrop+"/t", 200)
	e.Sleep(time.Minute)
}

func (e *erasing) sendWrapped() {
	for _, customer := range []string{`"c-%d"`, `{"string":"c-%d"}`, `"{\"id\":\"c-%d\"}"`} {
		e.send("t", jsonRecord(`{"customer":`+customer+`,"note":%q}`, 7, testbed.ErasedKey),
			jsonRecord(`{"customer":`+customer+`,"note":""}`, 8))
	}
}

func TestAWrappedIDNeedsAChoiceThatErasesNobodyElse(t *testing.T) {
	onOneNode(t, "schema=infer", func(e *erasing) {
		e.sendWrapped()
		e.AwaitRows("web.t", 6)
		e.expectRefusal("field=customer", "c-7", "2 records cannot be matched", "0:2", "customer.string")
		e.expectRefusal("field=customer&field=customer.string", "c-7", "1 record cannot", "0:4", "within a text")
		e.eraseThrough(1, "field=customer&undecodable=erase", "c-7")
		testbed.ExpectWords(t, e.awaitAll(), `"records":3,`, `"table_rows":3,`)
	})
}

func TestDoubtfulRowsThatOnlyTheTableHasAreReportedUntilTheyAreErased(t *testing.T) {
	onOneNode(t, "schema=infer", func(e *erasing) {
		e.sendWrapped()
		e.expire(6)
		e.eraseThrough(1, "field=customer", "c-7")
		e.Within(10*time.Minute, "the receipt has the doubt", func() bool {
			_, status := e.Get(1, view.PathErasures)
			return strings.Contains(status, "matched with certainty") && strings.Contains(status, `"table_rows":1,`)
		})
		e.eraseThrough(1, "field=customer&undecodable=erase", "c-7")
		testbed.ExpectWords(t, e.awaitAll(), `"table_rows":2,`)
	})
}

//suite:compat
func TestATopicWithoutRecordsStillLosesTheRowsOfItsTable(t *testing.T) {
	for _, table := range []string{"schema=registry", "schema=raw"} {
		onOneNode(t, table, func(e *erasing) {
			d := dialects()["avro"]
			e.register(d.schemas...)
			e.sendIn(d, 0, 15)
			e.expire(15)
			e.post(1, view.PathErasureDryRun+"/t?"+d.query, "42", 200, `"obstacles":[]`, "may have older rows")
			e.eraseThrough(1, d.query, "42")
			testbed.ExpectWords(t, e.awaitAll(), `"records":0,`, `"table_rows":3,`)
		})
	}
}

func TestAMisspelledFieldOfATopicWithoutRecordsIsInTheReceipt(t *testing.T) {
	onOneNode(t, "schema=infer", func(e *erasing) {
		e.send("t", jsonRecord(`{"customer":42}`))
		e.expire(1)
		e.eraseThrough(1, "field=custmer", "42")
		testbed.ExpectWords(t, e.awaitAll(), `"table_rows":0,`, "no column has a field")
	})
}

func TestAnOrderThatMatchesNothingIsRefusedLikeItsDryRun(t *testing.T) {
	onOneNode(t, "schema=infer", func(e *erasing) {
		e.send("t", jsonRecord(`{"id":1}`))
		e.AwaitRows("web.t", 1)
		e.expectRefusal("field=id", "42", "no record has a listed value", "--allow-no-match")
		e.expectRefusal("field=di&allow_no_match=true", "42", "no record has the field di")
		e.eraseThrough(1, "field=id&allow_no_match=true", "42")
		testbed.ExpectWords(t, e.awaitAll(), `"records":0,`)
	})
}

func ticket(op string, id int, before, after string) *kgo.Record {
	row := func(owner string) string {
		if owner == "" {
			return "null"
		}
		return fmt.Sprintf(`{"id":%d,"owner":%q}`, id, owner)
	}
	r := jsonRecord(`{"before":%s,"after":%s,"op":%q}`, row(before), row(after), op)
	r.Key = fmt.Appendf(nil, `{"id":%d}`, id)
	return r
}

// awaitInTable waits until the data files of t's table have a text.
func (e *erasing) awaitInTable(text string) {
	e.Helper()
	e.Within(time.Minute, "the table has "+text, func() bool {
		for _, key := range e.Objects("lake/web/t/data/") {
			if strings.Contains(string(e.object(key)), text) {
				return true
			}
		}
		return false
	})
}

func TestTheNextOwnersRowStays(t *testing.T) {
	const owners, ann = "field=after.owner&field=before.owner", testbed.ErasedKey
	onOneNode(t, "schema=infer mode=debezium", func(e *erasing) {
		e.send("t", ticket("c", 1, "", ann), ticket("c", 2, "", ann), ticket("d", 2, ann, ""), ticket("u", 1, ann, "next-owner"))
		e.expectRefusal(owners+"&erase_shared=true", ann, "0:3", "wait until it is current")
		e.awaitInTable("next-owner")
		e.Sleep(5 * time.Second)
		e.expectRefusal(owners, ann, "the newest event of 1 key, such as 0:3", "--erase-shared")
		e.eraseThrough(1, owners+"&erase_shared=true", ann)
		testbed.ExpectWords(t, e.awaitAll(), `"records":4,`)
		e.awaitInTable("next-owner")
	})
}

func TestAnEventThatALaterOneHasReplacedIsNotShared(t *testing.T) {
	const ann = testbed.ErasedKey
	onOneNode(t, "", func(e *erasing) {
		e.kept = []*kgo.Record{ticket("r", 1, "", "bob")}
		e.send("t", ticket("c", 1, "", ann), ticket("u", 1, ann, "bob"), e.kept[0])
		e.eraseThrough(1, "field=after.owner&field=before.owner", ann)
		e.awaitAll()
		e.expectKept("t")
	})
}

func TestAnUnrelatedFieldKeepsItsRecordsAndRows(t *testing.T) {
	write := func(version int, note string) *kgo.Record {
		return framed(version, []byte{0, 0x0a, byte(len(note))}, []byte(note), []byte{0x10, person})
	}
	onOneNode(t, "schema=registry", func(e *erasing) {
		e.register(protobuf("int64 shop = 2;"), protobuf("int64 customer = 2;"))
		e.kept = []*kgo.Record{write(1, "of the shop")}
		e.send("t", write(2, testbed.ErasedKey), e.kept[0])
		e.AwaitRows("web.t", 2)
		e.expectRefusal("field=customer&undecodable=erase", "42", "--field shop", "--unrelated-field shop")
		e.eraseThrough(1, "field=customer&unrelated_field=shop&undecodable=erase", "42")
		testbed.ExpectWords(t, e.awaitAll(), `"records":1,`, `"table_rows":1,`)
		e.expectKept("t")
	})
}

// The table has the envelope as it is, and the topic no longer has the record of the person.
func TestAFieldOfAPayloadFindsTheRowsOfAnInferredTable(t *testing.T) {
	write := connectRecord(`"type":"string"`, "%q")
	onOneNode(t, "schema=infer", func(e *erasing) {
		e.send("t", write(0, person, testbed.ErasedKey))
		e.expire(1)
		e.send("t", write(0, 1, "kept"))
		e.AwaitRows("web.t", 2)
		e.eraseThrough(1, "field=id", "Kg==")
		testbed.ExpectWords(t, e.awaitAll(), `"table_rows":1,`)
	})
}

func TestAnEmptiedTopicOfConnectLosesTheRowsOfAnInferredTable(t *testing.T) {
	write := connectRecord(`"type":"string"`, "%q")
	onOneNode(t, "schema=infer", func(e *erasing) {
		e.send("t", write(0, person, testbed.ErasedKey))
		e.expire(1)
		e.eraseThrough(1, "field=id", "Kg==")
		testbed.ExpectWords(t, e.awaitAll(), `"table_rows":1,`)
	})
}

func TestAnOlderRowBehindAWrapperIsErasedAsDoubtful(t *testing.T) {
	onOneNode(t, "schema=infer", func(e *erasing) {
		e.send("t", jsonRecord(`{"customer":{"shop.Customer":{"id":7}},"note":%q}`, testbed.ErasedKey),
			jsonRecord(`{"customer":{"id":7},"note":""}`))
		e.expire(2)
		e.eraseThrough(1, "field=customer.id&undecodable=erase", "7")
		testbed.ExpectWords(t, e.awaitAll(), `"table_rows":2,`)
	})
}
