// Package acl implements `firn acl`, which adds, lists and removes ACLs through the Kafka protocol, and reports which
// ACL decides a request. It has no authorization logic: it calls broker/auth/acl, as a broker does.
package acl
