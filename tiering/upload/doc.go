// Package upload copies sealed local segments to the bucket and commits them as remote segments of the log. The tiering
// manager runs one Task for each tiered partition that this broker leads.
//
// A task can be killed at any point and resumes from the state in the metastore. Retention removes the local files, and
// gc deletes objects that were never committed.
package upload
