// Package jsonscan checks JSON and finds the ends of its values without allocating, several times as fast as
// encoding/json. A function that skips returns the position behind what begins at a position, or Invalid. The caller
// checks that the text is UTF-8.
package jsonscan
