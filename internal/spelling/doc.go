// Package spelling finds the names that a misspelled setting, command or flag probably stands for.
package spelling
