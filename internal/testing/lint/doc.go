// Package lint contains the tests that check the repository itself: allowed imports, forbidden calls and statements,
// and the links, names and generated tables in the docs. No package imports it.
package lint
