package tagged

import (
	"bytes"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/skip"
)

// lookupTag is the field of an index lookup in a ListOffsets partition. All numbers have eight bytes. A request has
// From, To and DecodedKeys, and then each term's name and value, both after their lengths. A response has Indexed, More
// and Next, and then the ranges.
const lookupTag = 10_005

// whereTag accompanies lookupTag. It has a skip.Condition in a request, and skip.Fields in a response, both as JSON. A
// broker that ignores it only rules out less. Release 0.8 used 10,006, with other values for some fields.
const whereTag = 10_007

// The limits of a condition, which bound the memory and time of a lookup. A larger one rules out nothing.
const maxConditionBytes, maxConditionParts, maxConditionItems = 1 << 20, 512, 20_000

func conditionFits(text []byte) bool {
	return len(text) <= maxConditionBytes && bytes.Count(text, []byte("{")) <= maxConditionParts &&
		bytes.Count(text, []byte(",")) <= maxConditionItems
}

// ConditionAsked returns the Where of the lookup that AskLookup put into a request. A malformed one counts as none.
func ConditionAsked(partition *kmsg.ListOffsetsRequestTopicPartition) (where *skip.Condition) {
	text := kafka.Tagged(&partition.UnknownTags, whereTag)
	if !conditionFits(text) || json.Unmarshal(text, &where) != nil {
		return nil
	}
	return where
}

// AskLookup makes a ListOffsets request also look up terms in the partition's index. That requires Read on the topic.
func AskLookup(partition *kmsg.ListOffsetsRequestTopicPartition, lookup skip.Lookup) {
	value := appendNumbers(nil, lookup.From, lookup.To, numberOf(lookup.DecodedKeys))
	for _, term := range lookup.Terms {
		value = append(appendNumbers(value, int64(len(term.Name))), term.Name...)
		value = append(appendNumbers(value, int64(len(term.Value))), term.Value...)
	}
	partition.UnknownTags.Set(lookupTag, value)
	if where, err := json.Marshal(lookup.Where); lookup.Where != nil && err == nil && conditionFits(where) {
		partition.UnknownTags.Set(whereTag, where)
	}
}

// LookupAsked returns the lookup that AskLookup put into a request, with at most skip.MaxTerms terms and without Where.
// Its values alias the request. A malformed field counts as none.
func LookupAsked(partition *kmsg.ListOffsetsRequestTopicPartition) (lookup skip.Lookup, asked bool) {
	value := kafka.Tagged(&partition.UnknownTags, lookupTag)
	if len(value) < 24 {
		return lookup, false
	}
	lookup = skip.Lookup{From: numberAt(value, 0), To: numberAt(value, 8), DecodedKeys: numberAt(value, 16) != 0}
	for value = value[24:]; len(value) > 0 && len(lookup.Terms) < skip.MaxTerms; {
		var texts [2][]byte
		for i := range texts {
			if len(value) < 8 || uint64(numberAt(value, 0)) > uint64(len(value)-8) {
				return skip.Lookup{}, false
			}
			end := 8 + numberAt(value, 0)
			texts[i], value = value[8:end], value[end:]
		}
		lookup.Terms = append(lookup.Terms, skip.Term{Name: string(texts[0]), Value: texts[1]})
	}
	return lookup, true
}

// DetachLookup replaces a request's lookup with a copy, so that it outlives the request's buffer.
func DetachLookup(partition *kmsg.ListOffsetsRequestTopicPartition) {
	for _, tag := range [...]uint32{lookupTag, whereTag} {
		if value, found := kafka.LookUpTag(&partition.UnknownTags, tag); found {
			partition.UnknownTags.Set(tag, bytes.Clone(value))
		}
	}
}

// AddAnswer puts the result of a lookup into a ListOffsets response. It leaves ranges beyond maxSkips to the next
// lookup.
func AddAnswer(partition *kmsg.ListOffsetsResponseTopicPartition, answer skip.Answer) {
	if len(answer.Skips) > maxSkips {
		answer.More, answer.Next, answer.Skips = true, answer.Skips[maxSkips].From, answer.Skips[:maxSkips]
	}
	value := appendNumbers(nil, numberOf(answer.Indexed), numberOf(answer.More), answer.Next)
	for _, r := range answer.Skips {
		value = appendNumbers(value, r.From, r.To)
	}
	partition.UnknownTags.Set(lookupTag, value)
	if len(answer.Used) > 0 {
		fields, _ := json.Marshal(answer.Fields) // strings cannot fail
		partition.UnknownTags.Set(whereTag, fields)
	}
}

// AnswerIn returns what AddAnswer put into a response. Without the field, as from Kafka, nothing is skipped.
func AnswerIn(partition *kmsg.ListOffsetsResponseTopicPartition) skip.Answer {
	value := kafka.Tagged(&partition.UnknownTags, lookupTag)
	var fields skip.Fields
	text := kafka.Tagged(&partition.UnknownTags, whereTag)
	if len(value) < 24 || len(text) > 0 && json.Unmarshal(text, &fields) != nil {
		return skip.Answer{}
	}
	return skip.Answer{
		Indexed: numberAt(value, 0) != 0, More: numberAt(value, 8) != 0, Next: numberAt(value, 16),
		Skips: rangesIn(value[24:]), Fields: fields,
	}
}

func numberOf(flag bool) int64 {
	if flag {
		return 1
	}
	return 0
}
