// Package search reads the records of a topic that match a filter: one page, merged by timestamp in either direction;
// all of them, partition by partition; or new ones as they arrive. It can also produce the results to a topic.
//
// admin/messages uses it. It accesses logs only through Kafka requests on behalf of its caller, so ACLs and quotas
// apply as for any client. Searches run as background work. It knows nothing of HTTP or of how records are displayed.
package search
