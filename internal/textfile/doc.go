// Package textfile turns the bytes of a user's text file into UTF-8. It never guesses: a byte order mark or a named
// encoding decides, and without either, all bytes pass unchanged. Code that reads a file or standard input as text uses
// it, and then rejects what is not UTF-8 with Check.
package textfile
