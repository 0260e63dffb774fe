package wirestring

import (
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTruncateKeepsWholeCharacters(t *testing.T) {
	for text, want := range map[string]string{
		"12345678": "12345678", "123456789": "12345...", "12😀😀": "12...", "1😀😀": "1😀...",
		strings.Repeat("\x80", 9): "\x80\x80...",
	} {
		if got := TruncateTo(text, 8); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

func TestAppendTruncatedChangesOnlyLongStringsOfACopy(t *testing.T) {
	build := func(version int16, text string) *kmsg.DescribeConfigsResponse {
		response := &kmsg.DescribeConfigsResponse{Version: version, Resources: []kmsg.DescribeConfigsResponseResource{{
			ErrorCode: 40, ErrorMessage: &text, ResourceName: strings.Repeat("n", MaxBytes),
			Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: text}, {Name: "short", Value: new("")}},
		}}}
		response.UnknownTags.Set(10_000, make([]byte, 2*MaxBytes))
		return response
	}
	long := strings.Repeat("x", MaxBytes+1)
	for _, version := range []int16{1, 4} {
		response := build(version, long)
		got, want := AppendTruncated([]byte{7}, response), build(version, long[:MaxBytes-3]+"...").AppendTo([]byte{7})
		if got == nil || !reflect.DeepEqual(got, want) {
			t.Errorf("version %d: the %d bytes differ from the %d expected", version, len(got), len(want))
		}
		if !reflect.DeepEqual(response, build(version, long)) {
			t.Errorf("version %d: the message was changed", version)
		}
	}
}
