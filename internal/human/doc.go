// Package human formats counts, sizes and durations for the messages of commands and services. It never parses them.
package human
