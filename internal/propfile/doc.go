// Package propfile reads Java's properties files as editors save them, and knows how their names are written in the
// environment. The configuration of a node and that of the command line use it. It opens no file and judges no name.
package propfile
