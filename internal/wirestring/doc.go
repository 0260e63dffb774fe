// Package wirestring keeps strings within the length that the Kafka protocol allows. Beyond it, kmsg encodes a message
// as nil and kbin omits the string, although both decode such strings.
//
// A response truncates a longer string (Truncate, AppendTruncated), so that it is always sent. A request with one fails
// (ErrTooLong), and so does a record that is to be stored.
package wirestring
