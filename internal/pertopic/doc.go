// Package pertopic provides per-topic Prometheus counters with a limit on the number of series. Above the limit only
// the sum over all topics remains. The sum always exists, as topic="", and never decreases when topics are deleted.
// Tiered storage uses the package.
package pertopic
