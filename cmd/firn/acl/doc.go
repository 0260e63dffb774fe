// Package acl is `firn acl`: it adds, lists and removes ACLs by Kafka's protocol, and tells which of them decides a
// request. It has no rules of its own: broker/auth/acl decides, as in a broker.
package acl
