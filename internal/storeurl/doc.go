// Package storeurl parses the URLs of object stores. It defines the supported schemes, and derives from a URL its
// endpoint and the location that query engines use for it. Settings, commands, tables and the stores themselves use it.
//
// It never opens a store or reads the environment, and its errors never quote a password or a parameter's value.
package storeurl
