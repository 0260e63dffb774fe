// Package watchdog cancels work that stops making progress, without limiting its total time. Progress is reported
// through the context, so an object store that transfers bytes extends the timeouts of all its callers. Tiered storage
// uses it in place of context.WithTimeout for work that grows with the size of the data. The code that does the work
// decides what counts as progress.
package watchdog
