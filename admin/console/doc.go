// Package console serves the web console: a page, a script and a style sheet that are embedded in the binary. `go
// generate` builds the files in assets from those in source.
//
// A node adds the handler to its HTTP listener. The files contain no data and need no authentication: the page does
// everything through the JSON API.
package console

//go:generate go run ./typegen ../view source/view.ts
//go:generate go -C ../../integration/tools/console run .
