// Package reader has what consume, replay and export share to read a topic: the flags that choose records and their
// source, the schema registry for a selector, pins, and a Topic that reads committed batches from the bucket and from
// brokers. It writes no records, and prints only notes.
package reader
