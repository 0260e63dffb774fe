// Package security copies the ACLs and client quotas of a link's source. The link's task calls it at each poll. It only
// adds: it never removes an ACL, changes a quota, or takes away a permission that was granted in this cluster.
package security
