// Package acl authorizes operations by the rules of Kafka's StandardAuthorizer, and names the deciding rule. A Policy
// is pure: it looks up ACLs in the indexes of a metadata image, and Decide normally does not allocate. An Authorizer
// applies a Policy to the latest image and reports denials to the audit log.
//
// The Kafka API handlers, the HTTP listener and the controller listener use it. They decide which permission a request
// requires.
package acl
