// Package call is what the handlers of the JSON API have in common: who calls, with which rights, its way to Kafka's
// handlers, and how documents, pages and errors go in and out. admin makes a Caller for each request; the
// packages beside this one serve routes with it. It knows no route and checks no login.
package call
