// Package verdict decides what a restore from the bucket would cost, and why. A running cluster collects its Facts from
// the nodes' reports, and a restore from its plan. Commands, health, metrics and the console only display the result.
// The package is pure: it reads neither the bucket nor the clock.
package verdict
