// Package survey collects what only one node knows, for responses about the whole cluster. The handlers of the JSON API
// and the metrics use it. It checks no permissions.
//
//   - A Broker reports a node's logs, groups, traffic, quota use and denials. A Look calls each broker once for them,
//     however many topics there are.
//   - Leaders returns the offsets and sizes of single partitions from their leaders.
//   - A Watch observes a node for its health report.
//   - Nodes calls all brokers, and the active controller if that is not a broker.
package survey
