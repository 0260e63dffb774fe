// Package link manages cluster links. Its Service runs on the controller: it creates local copies of the source
// cluster's topics, keeps their partition counts and settings up to date, and promotes, pauses and resumes them. Client
// calls the Service from any node. SecurityCopier copies ACLs and quotas, and LatestGate withholds the latest offset of
// a partition whose copy is behind.
//
// The package does not copy records. Partition leaders do that (package copier) and report their progress.
package link
