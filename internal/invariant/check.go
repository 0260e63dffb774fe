package invariant

import "fmt"

// Violation is the panic value of Check and Fail.
type Violation struct{ Message string }

func (v Violation) Error() string { return "invariant violated: " + v.Message }

// Check panics unless cond holds. The message should state the assumption and the values that violate it. The arguments
// are evaluated, and may allocate, even if cond holds. On hot paths, use "if !cond { invariant.Fail(…) }".
func Check(cond bool, format string, args ...any) {
	if !cond {
		Fail(format, args...)
	}
}

// Fail panics. Use it in code that should be unreachable.
func Fail(format string, args ...any) {
	panic(Violation{Message: fmt.Sprintf(format, args...)})
}
