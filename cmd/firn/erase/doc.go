// Package erase implements `firn erase`, which starts erasures through the HTTP API and shows their progress. It never
// prints a key or a value.
package erase
