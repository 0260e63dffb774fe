//go:build integration

package clients

import (
	"fmt"
	"testing"

	"github.com/firnlog/firn/internal/testing/golden"
)

const pageName = "../../docs/internals/client-tests.md"

// expectOnPage holds a part of docs/internals/client-tests.md and what it is to be together.
func expectOnPage(t *testing.T, part, want string) {
	t.Helper()
	const command = "go test -tags integration ./integration/clients -rewrite"
	begin := fmt.Sprintf("<!-- %s: begin. Written by `%s`. -->\n", part, command)
	end := fmt.Sprintf("<!-- %s: end -->\n", part)
	golden.CheckPart(t, pageName, begin, end, want)
}
