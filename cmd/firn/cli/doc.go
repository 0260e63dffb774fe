// Package cli contains the code that firn's commands share: cluster connections, text and JSON output, errors and exit
// statuses, progress on a terminal, and common flags.
//
// Every command imports it; it imports no command.
package cli
