// Package search finds the records of a topic that match a filter. It returns them in one of three ways: a page at a
// time, merged by timestamp in either direction; all at once, partition by partition; or live, as they arrive. It can
// also produce the results to a topic.
//
// Package admin/messages uses it, and handles HTTP and the display of records. Logs are accessed only through Kafka
// requests on behalf of the caller, so ACLs and quotas apply as for any client. Searches run as background work.
package search
