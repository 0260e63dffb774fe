// Package config builds a Config, the typed settings of a node, from files, the environment and flags, and applies
// dynamic changes on top of it. Package firn re-exports its types.
//
// The table in internal/settings defines each setting, its meaning and its valid values. The table in table.go maps
// each setting to its field. A new setting needs a row in both.
package config
