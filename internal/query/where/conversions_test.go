package where

import "testing"

func TestANumberBecomesTextWithoutAnExponent(t *testing.T) {
	newEvolution(t).avro(`{"name":"id","type":{"type":"bytes","logicalType":"decimal","precision":12,"scale":0}},
		{"name":"amount","type":"double"}`, `{"id":4711000123,"amount":1234567.5}`, `{"id":7,"amount":1e300}`).
		expect(map[string]string{
			`string(id) == "4711000123"`: "0", `string(id).startsWith("4711")`: "0", `string(id) == "7"`: "1",
			`string(amount) == "1234567.5"`: "0", `string(amount) == "1e+300"`: "1",
		})
}

func TestInFindsOnlyTheProtobufFieldsThatAreSet(t *testing.T) {
	newEvolution(t).protobuf(`message M { string coupon = 1; oneof event { E sale = 2; E refund = 3; }
		map<string, int32> by = 4; } message E { int32 n = 1; }`,
		`{"coupon":"c","sale":{},"by":{"k":0}}`, `{"refund":{"n":1}}`).
		expect(map[string]string{
			`"refund" in record.value`: "1", `"coupon" in record.value`: "0", `!("sale" in record.value)`: "1", `"k" in by`: "0",
			`[record.value].all(v, "refund" in v)`: "1", `[record.value].all(v, !("coupon" in v))`: "1",
		})
}

func TestInFailsForAFieldThatAnUnreadableSubjectMayHave(t *testing.T) {
	const fails = "1failed to decode 1 record"
	h := renamedCard(t)
	h.mayRead = func(string) bool { return false }
	h.expect(map[string]string{
		`"pan" in record.value`: fails, `[record.value].all(v, "pan" in v)`: fails, `"x" in tags`: "1",
	})
}

func TestItemsOfListsCompareLikeSingleValues(t *testing.T) {
	newEvolution(t).protobuf(`import "google/protobuf/duration.proto";
		message M { repeated bytes ids = 1; google.protobuf.Duration took = 2; string at = 3; }`,
		`{"ids":["eA=="],"took":"1s","at":"2026-03-02T00:00:00Z"}`,
		`{"ids":["YWJj"],"took":"90s","at":"2026-03-01T13:00:00+01:00"}`,
		`{"ids":["eQ=="],"took":"2s","at":"2026-03-03T00:00:00Z"}`).
		expect(map[string]string{
			`ids == ["abc"]`: "1", `[ids[0], 1] in [["abc", 1]]`: "1", `[took] == ["90s"]`: "1", `[took, 1] in [["90s", 1]]`: "1",
			`[at, 1] in [["2026-03-01T12:00:00Z", 1]]`: "1", `[string(took)] in [[duration("90s")]]`: "1",
		})
}

func TestOneMatchInAListOfConstantsDoesNotDecideLaterRecords(t *testing.T) {
	newEvolution(t).avro(`{"name":"data","type":"bytes"}`, `{"data":"2026-03-01"}`, `{"data":"x"}`, `{"data":"2026-03-01"}`).
		expect(map[string]string{`data in ["2026-03-01", "y"]`: "02"})
}

func TestAWholeDecimalIsExactWhateverItsScale(t *testing.T) {
	newEvolution(t).avro(`{"name":"id","type":{"type":"bytes","logicalType":"decimal","precision":38,"scale":9}}`,
		`{"id":9007199254740992}`, `{"id":9007199254740993}`, `{"id":9007199254740994}`, `{"id":123456789}`,
		`{"id":123456789.5}`).
		expect(map[string]string{
			`id > 9007199254740992`: "12", `id in [9007199254740994]`: "2", `id / 2 == 61728394.5`: "3", `id == 123456789.5`: "4",
		}).
		expectFields("id", `{"id":9007199254740992.000000000}`)
}
