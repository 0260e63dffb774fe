package command

import "context"

type termKey struct{}

// InTerm returns the context for a controller's work in a term of the quorum. A command that is proposed with it is
// appended by this node in that term, or rejected with NOT_CONTROLLER. It is never forwarded: what a controller knows,
// such as the times of heartbeats, is outdated once another one has been elected.
//
// Take the term before, or from, the image that the decision is based on. No command is valid in term 0.
func InTerm(ctx context.Context, term uint64) context.Context {
	return context.WithValue(ctx, termKey{}, term)
}

// TermOf returns the term that InTerm has bound a context to.
func TermOf(ctx context.Context) (term uint64, bound bool) {
	term, bound = ctx.Value(termKey{}).(uint64)
	return term, bound
}
