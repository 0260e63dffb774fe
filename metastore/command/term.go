package command

import "context"

type termKey struct{}

// InTerm returns a context that binds proposals to a raft term. A command proposed with it is either appended by this
// node in that term, or rejected with NOT_CONTROLLER. It is never forwarded, because the state behind a controller's
// decision, such as heartbeat times, is stale once another controller is elected.
//
// Take the term from the image that the decision is based on, or read it before that image. No command is valid in term
// 0. A standalone store ignores the term, since no other node can become its controller.
func InTerm(ctx context.Context, term uint64) context.Context {
	return context.WithValue(ctx, termKey{}, term)
}

// TermOf returns the term that InTerm stored in ctx. bound is false if there is none.
func TermOf(ctx context.Context) (term uint64, bound bool) {
	term, bound = ctx.Value(termKey{}).(uint64)
	return term, bound
}
