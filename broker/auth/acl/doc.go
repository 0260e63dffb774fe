// Package acl decides who may do what, by the rules of Kafka's StandardAuthorizer, and names the rule that decides.
// A Policy is pure: it looks the ACLs up in an image of the metadata, which keeps them indexed, and does not allocate.
// An Authorizer applies a Policy to the newest image and tells the audit log of refusals.
//
// The handlers of Kafka's APIs, the HTTP listener and the controller listener use it. Which right a request needs is
// theirs to say.
package acl
