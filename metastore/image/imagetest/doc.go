// Package imagetest tries operations on a topic in every state and pair of states, for the golden tests of the packages
// that enforce what a state forbids. Only tests use it. It never consults the rules itself.
package imagetest
