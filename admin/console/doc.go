// Package console serves the web console: a page, a script and a style sheet that are part of the program. The folder
// source has what they are made from, the folder assets what `go generate` makes of it. A node hands the handler to its
// HTTP listener. The files hold no data and need no login; all that the page shows or does goes through the JSON API.
package console

//go:generate go run ./typegen ../view source/view.ts
//go:generate go -C ../../integration/tools/console run .
