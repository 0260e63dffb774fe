// Package search reads a topic for people: a page of the records that match a filter, merged by time and forwards or
// backwards; all of them, partition by partition; or those that arrive. It also writes what was found to a topic.
//
// The console's messages use it. It reaches logs only by Kafka's requests in the name of its caller, so rights and
// quotas are those of any client. It is heavy work, and knows neither HTTP nor how records are shown.
package search
