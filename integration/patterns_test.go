//go:build integration

package integration

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/testbed"
)

func TestListTransactionsBoundsItsPattern(t *testing.T) {
	run(t, 6, nil, func(s *scenario) {
		s.CreateTopic("events", 1, nil)
		testbed.Must(t, s.transact(s.transactional("a"), kgo.TryCommit, "x"))
		list := func(pattern string) *kmsg.ListTransactionsResponse {
			request := kmsg.NewPtrListTransactionsRequest()
			request.TransactionalIDPattern = &pattern
			return rawTransactions{s, ""}.ask(2, request).(*kmsg.ListTransactionsResponse)
		}
		s.wantCode("a large pattern", list(strings.Repeat("a{1000}", 30)).ErrorCode, kerr.InvalidRegularExpression)
		if listed := list(`\Qa`); len(listed.TransactionStates) != 1 {
			t.Errorf("a pattern that ends inside a quote: %+v", listed)
		}
	})
}
