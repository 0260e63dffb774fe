// Package removal estimates which records a change of a topic's retention removes, and words the warnings about it.
// The commands that change settings and the console's preview of a change use it, so that they say the same. It changes
// nothing, and sends requests only through its caller.
package removal
