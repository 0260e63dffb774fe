// Package erase is `firn erase`, which orders erasures through the HTTP API and shows their progress. It never prints
// a key.
package erase
