// Package view defines the JSON documents of firn's HTTP API. admin writes them; the command line and other
// programs read them. It has types only: no I/O, no decisions, and no import of another package of firn. Later versions
// add fields and never rename one. Offsets are Kafka's, ranges exclude their end, and times are Unix milliseconds; −1
// is unknown. A field with the option `string` has its digits in a JSON string: browsers round numbers above 2⁵³.
package view
