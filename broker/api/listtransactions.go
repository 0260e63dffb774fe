package api

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/pattern"
	"github.com/firnlog/firn/internal/security/access"
)

// listTransactions serves ListTransactions v0–v2, which lists the transactional ids that this broker coordinates. v1
// filters by transaction duration, and v2 by a regular expression (RE2) that the whole id must match.
func (h *Handlers) listTransactions(req *wire.Request, request *kmsg.ListTransactionsRequest) wire.Reply {
	c := h.caller(req)
	// Another broker asks about the transactions in these __transaction_state partitions.
	if journals := wire.InquiredJournals(request); len(journals) > 0 {
		if err := c.need(access.ClusterAction, acl.Cluster()); err != nil {
			return rejected(req, request, err)
		}
		return later(req, func(ctx context.Context) kmsg.Response {
			return wire.NewInquiryResponse(
				h.options.Transactions.Inquire(ctx, journals, request.ProducerIDFilters, wire.InquiringPartition(request)))
		})
	}
	return later(req, func(ctx context.Context) kmsg.Response {
		resp := kmsg.NewPtrListTransactionsResponse()
		filter, err := newTransactionFilter(request, time.Now().UnixMilli())
		var listed []txn.Listed
		if err == nil {
			listed, err = h.options.Transactions.List(ctx, filter.wants)
		}
		if err != nil {
			resp.ErrorCode = int16(kafka.CodeOf(err))
			return resp
		}
		resp.UnknownStateFilters = filter.unknownStates
		for _, one := range listed {
			if !c.may(access.Describe, acl.TransactionalID(one.TransactionalID)) {
				continue
			}
			state := kmsg.NewListTransactionsResponseTransactionState()
			state.TransactionalID, state.ProducerID = listedName(one.TransactionalID), one.ID
			state.TransactionState = one.State.String()
			resp.TransactionStates = append(resp.TransactionStates, state)
		}
		return resp
	})
}

// transactionFilter holds the filters of a ListTransactions request.
type transactionFilter struct {
	request       *kmsg.ListTransactionsRequest
	states        []txn.State
	unknownStates []string
	pattern       *regexp.Regexp // nil matches every transactional id
	nowMs         int64
}

func newTransactionFilter(request *kmsg.ListTransactionsRequest, nowMs int64) (*transactionFilter, error) {
	f := &transactionFilter{request: request, nowMs: nowMs}
	for _, name := range request.StateFilters {
		if state, ok := txn.ParseState(name); ok {
			f.states = append(f.states, state)
		} else {
			f.unknownStates = append(f.unknownStates, name)
		}
	}
	if text := request.TransactionalIDPattern; text != nil && *text != "" {
		var err error
		if f.pattern, err = pattern.CompileWhole(*text); err != nil {
			return nil, fmt.Errorf("TransactionalIdPattern: %w: %w", err, kafka.InvalidRegularExpression)
		}
	}
	return f, nil
}

func (f *transactionFilter) wants(one txn.Listed) bool {
	switch {
	case len(f.request.ProducerIDFilters) > 0 && !slices.Contains(f.request.ProducerIDFilters, one.ID),
		len(f.request.StateFilters) > 0 && !slices.Contains(f.states, one.State),
		f.request.DurationFilterMillis >= 0 && f.nowMs-one.StartedMs <= f.request.DurationFilterMillis:
		return false
	}
	return f.pattern == nil || f.pattern.MatchString(one.TransactionalID)
}
