// Package human handles the text that people read and write. It formats counts, sizes and durations for messages. It
// parses durations and sizes such as 7d and 256MiB, so that flags, settings and relative times accept the same
// spellings. It also finds the names that a misspelled setting, command or flag probably stands for. It does no I/O.
package human
