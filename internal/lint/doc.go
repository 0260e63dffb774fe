// Package lint contains the tests that check the repository itself: allowed imports, forbidden calls, quick tests
// for every package, and the links, names and generated tables in the docs. No package imports it.
package lint
