// Package subjectname takes apart the names of a schema registry's subjects, such as ":.context:topic-value". The
// registry and its clients use it. It validates nothing.
package subjectname
