package api

import (
	"context"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
)

// groupNamed resolves a group id from a request to a stored id. Ids are stored as the bytes that members send, but Java
// decodes invalid UTF-8 as U+FFFD, so a Java tool that has listed such a group sends back a different id. If no group
// has exactly that id, the result is the first stored id, in byte order, that decodes to name. Without such a match,
// name is returned unchanged.
func (h *Handlers) groupNamed(name string) string {
	if !strings.Contains(name, "\uFFFD") {
		return name
	}
	return firstThatReads(name, func(visit func(string)) error {
		return h.options.Groups.EachGroup(func(group string, _ int) { visit(group) })
	})
}

// transactionNamed is like groupNamed, but for a transactional id.
func (h *Handlers) transactionNamed(ctx context.Context, id string) string {
	if !strings.Contains(id, "\uFFFD") {
		return id
	}
	return firstThatReads(id, func(visit func(string)) error {
		_, err := h.options.Transactions.List(ctx, func(one txn.Listed) bool {
			visit(one.TransactionalID)
			return false
		})
		return err
	})
}

func firstThatReads(name string, each func(visit func(kept string)) error) string {
	exact, found := false, ""
	err := each(func(kept string) {
		exact = exact || kept == name
		if (kafka.Text(kept) == name || listedName(kept) == name) && (found == "" || kept < found) {
			found = kept
		}
	})
	if err != nil || exact || found == "" {
		return name // the coordinator reports any error
	}
	return found
}

// listedName replaces each invalid UTF-8 byte in name with U+FFFD, because one invalid name would make a whole list
// unreadable for Java and Python clients. Unlike with kafka.Text, the result hashes to the same coordinator as name,
// unless it had to be truncated to the protocol's maximum string length.
func listedName(name string) string {
	if utf8.ValidString(name) {
		return name
	}
	listed := string([]rune(name))
	return strings.ToValidUTF8(listed[:min(len(listed), math.MaxInt16)], "")
}

// validText makes each name valid UTF-8 in place, using listedName.
func validText(names ...*string) {
	for _, name := range names {
		*name = listedName(*name)
	}
}

// validOptional returns a copy of a nullable name that is valid UTF-8 (see listedName), or nil if name is nil.
func validOptional(name *string) *string {
	if name == nil {
		return nil
	}
	return new(listedName(*name))
}
