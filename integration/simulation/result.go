package simulation

import "time"

// Result is what TestSeed writes, as JSON, into the file that -result names.
type Result struct {
	Seed uint64 `json:"seed"`
	Kind Kind   `json:"kind"`
	// Parts are the names of the features, workloads and faults that the seed has drawn. -without takes the same names.
	Parts []string `json:"parts"`
	// Failure is nil if the seed has passed. A run ends at its first failure.
	Failure *Failure `json:"failure,omitempty"`
	// Reached says how often the run took each named rare path. Paths that it did not take have 0.
	Reached map[string]int `json:"reached"`
	// Excused says how often each of Exemptions has applied, by name. It omits those that have not.
	Excused map[string]int `json:"excused"`
	// Hash covers the whole trace.
	Hash     string        `json:"hash"`
	FakeTime time.Duration `json:"fakeTime"`
}

// Kind says whether the faults of a seed may lose committed records.
type Kind string

// The kinds of seeds.
const (
	Strict Kind = "strict" // its faults stay within the guarantees, and nothing may be lost
	Loss   Kind = "loss"   // it has drawn the part "losses"
)

// Failure is a check that did not hold.
type Failure struct {
	Check   string `json:"check"` // the name of the part that noticed it
	Message string `json:"message"`
}
