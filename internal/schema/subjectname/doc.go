// Package subjectname splits and builds the subject names of a schema registry, such as ":.context:topic-value". The
// registry and its clients use it. It does not validate names.
package subjectname
