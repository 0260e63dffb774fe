package where

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// guideFilters are those of docs/guides/find.md, and long lists.
func guideFilters() []string {
	list := func(format string) string {
		items := make([]string, 10_000)
		for i := range items {
			items[i] = fmt.Sprintf(format, 3*i)
		}
		return "[" + strings.Join(items, ", ") + "]"
	}
	return []string{
		`status == "failed" && (amount > 100 || !paid)`, `to in ["LAX", "SFO"]`, `price * count >= 9.5`,
		`tail.startsWith("N1")`, `tail.endsWith("UA")`, `note.contains("refund")`, `size(tail) == 5`,
		`note.matches(r"(?i)refund \d+")`, `customer.city == "Oslo"`, `items[0].count > 1`,
		`items.exists(i, i.sku == "A7")`, `items.all(i, i.count > 0)`, `record.value["user-id"] == 7`, `has(coupon)`,
		`coupon == null`, `"coupon" in record.value`, `record.key == "4711"`, `record.key.id == 4711`,
		`record.headers["trace-id"] == "a1"`, `record.time >= "2026-03-01"`, `placed >= "2026-03-01"`,
		`timestamp(shipped) - timestamp(placed) > duration("48h")`, `record.time.getHours("Europe/Oslo") < 6`,
		`record.offset > 5`, `type(id) == string && id == "7"`, `type(record.value) == map && amount > 100`,
		`id in ` + list("%d"), `tail in ` + list(`"N%d"`), `[to, id] in ` + list(`["LAX", %d]`),
	}
}

func orders() []*kgo.Record {
	all := make([]*kgo.Record, 1000)
	for i := range all {
		all[i] = &kgo.Record{
			Key: fmt.Appendf(nil, `{"id":%d}`, i), Timestamp: time.Unix(1772323200+int64(i)*600, 0), Offset: int64(i),
			Headers: []kgo.RecordHeader{{Key: "trace-id", Value: []byte("a2")}},
			Value: fmt.Appendf(nil, `{"id":%d,"user-id":%[1]d,"status":%q,"amount":%[1]d.5,"paid":true,"price":4.5,"count":2,`+
				`"to":"LAX","tail":"N%[1]d","note":%[3]q,"coupon":null,"customer":{"name":"A. Berg","city":"Oslo"},`+
				`"items":[{"sku":"A1","count":1},{"sku":"B2","count":2},{"sku":"A%[4]d","count":1}],`+
				`"placed":"2026-03-01T12:00:00Z","shipped":"2026-03-03T08:30:00Z"}`, 29*i, []string{"failed", "sent"}[i%2],
				[]string{"Refund 12 was requested by phone", "Leave the parcel at the front door"}[min(i%10, 1)], i%10),
		}
	}
	return all
}

// BenchmarkFiltersOfTheGuide reports the time of each filter as a multiple of a plain comparison. The two take turns,
// and the fastest pass of each counts, so that other work on the machine does not change the ratio.
func BenchmarkFiltersOfTheGuide(b *testing.B) {
	all := orders()
	pass := func(e *Evaluator) time.Duration {
		began := time.Now()
		for _, record := range all {
			if _, err := e.Match(record); err != nil {
				b.Fatal(err)
			}
		}
		return time.Since(began)
	}
	for _, filter := range guideFilters() {
		b.Run(filter[:min(len(filter), 40)], func(b *testing.B) {
			plain, e := compiled(b, `status == "failed"`, Options{}), compiled(b, filter, Options{})
			e.SetStrict(true)
			base, own := time.Hour, time.Hour
			for b.Loop() {
				base, own = min(base, pass(plain)), min(own, pass(e))
			}
			b.ReportMetric(float64(own)/float64(len(all)), "ns/op")
			b.ReportMetric(float64(own)/float64(base), "x-plain")
		})
	}
}

func TestWhatIsTheSameForEachRecordCostsARecordNothing(t *testing.T) {
	for plain, same := range map[string]string{
		`id in [1]`:                     `id in [0, 1, 2, 3, 4, 5, 6, 7, 8, 9].map(a, [0, 1, 2, 3].map(b, a * b)[3])`,
		`id == 1`:                       `id == {"a": [1, 2]}.a.filter(i, i > 1)[0] + (true ? 1 : 2)`,
		`record.time > timestamp(0)`:    `record.time > "2026-03-01 13:00 +0100"`,
		`record.time.getHours("") >= 0`: `record.time.getHours("Europe/Oslo") >= 0`,
	} {
		var steps [2]int64
		for i, expression := range []string{plain, same} {
			e := compiled(t, expression, Options{Limits: new(budget).limits()})
			for _, record := range orders()[100:102] {
				_, err := e.Match(record)
				must(t, err)
			}
			steps[i] = e.steps
		}
		if steps[1] > steps[0] {
			t.Errorf("%s takes %d steps, and %s takes %d", same, steps[1], plain, steps[0])
		}
	}
}
