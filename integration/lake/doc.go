// Package lake reads the rows of an Iceberg table that firn has written, so that the tests of real processes can
// compare them with the records. It uses firn's own Iceberg code; integration/tables has the independent readers.
package lake
