// Package view defines the JSON documents of firn's HTTP API. The packages in admin write them; the command line and
// other programs read them. The comments in this package are published in docs/reference/http-api.md.
//
// It contains only types and constants: no I/O, no logic, and no import of another firn package. Later versions add
// fields and never rename one. Offsets are Kafka offsets, ranges exclude their end, times are Unix milliseconds, and -1
// means unknown. A field with the option `string` is encoded as a JSON string, because browsers round numbers above
// 2⁵³.
package view
