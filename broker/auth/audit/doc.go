// Package audit writes a log line for each refusal, login and change of rights. Strangers decide how often such things
// happen, so lines and memory are bounded: what repeats within a minute is counted, and the count follows in one line.
//
// The listeners for Kafka's protocol, for HTTP and for other nodes share one Log. It decides nothing, and is never
// given a secret.
package audit
