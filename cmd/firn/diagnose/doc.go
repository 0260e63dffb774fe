// Package diagnose is `firn diagnose`: it collects versions, settings, health, metrics and Go profiles from every node
// that it can reach, and writes them to a zip file. It changes nothing in the cluster. It requests no record and no
// log, and removes the text in which a response could quote a secret or a record.
package diagnose
