// Package call contains the code shared by the handlers of the JSON API: the route types, the Caller with its
// permissions and its access to the Kafka handlers, and the encoding of bodies, paginated lists and errors. Package
// admin creates a Caller for each request and passes it to the route's handler. Package call defines no routes and does
// not authenticate.
package call
