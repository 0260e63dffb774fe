// Package profile is `firn profile`: it creates, shows and selects named sets of client properties. Package cli stores
// them and applies them to the other commands. It connects to no cluster, and never prints a secret.
package profile
