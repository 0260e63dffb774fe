//go:build integration

package format

import (
	"testing"
)

func TestTheLargestSchemasFitTheBudget(t *testing.T) {
	for kind, texts := range largeChanges() {
		expect(t, kind, Check(mustParse(t, kind, texts[1]), mustParse(t, kind, texts[0]), Rules{Backward: true}), "")
	}
}
