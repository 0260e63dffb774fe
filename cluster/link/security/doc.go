// Package security copies the ACLs and client quotas of a link's source. The link's task calls it at each poll. It only
// adds: it never removes an ACL or changes an existing quota. It skips a DENY rule that would override an ALLOW rule
// that exists only in this cluster.
package security
