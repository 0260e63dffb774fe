// Package tiering implements tiered storage. Manager runs one upload task for each tiered partition that this broker
// leads (package upload), serves reads of remote records (fetch), and deletes objects that no log needs (gc). It is the
// remote log of broker/replica and retention.
//
// The metastore records which segments are remote, so a task can be killed at any point and resumes from there. The
// package deletes corrupt local segments that have been uploaded, and the logs of deleted topics after their final
// upload. Package retention decides which records have expired.
package tiering
