// Package jsonscan validates JSON and finds the ends of its values without allocating, several times faster than
// encoding/json. A skip function returns the position after the value that starts at a given position, or Invalid. The
// caller checks that the text is UTF-8.
package jsonscan
