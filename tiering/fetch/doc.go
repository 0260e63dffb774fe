// Package fetch reads remote segments: whole batches for Fetch, and records by timestamp for ListOffsets. The tiering
// manager runs one Reader for all partitions of a broker. It downloads objects in chunks, with one request for each
// chunk regardless of the number of consumers, and verifies them on arrival.
//
// A stream is one consumer's position in one partition, and a flow is all streams of a consumer. A chunk belongs to the
// stream that needs it, and stays in memory until the stream has passed it or has stopped. Downloads queue for memory,
// which the flows share equally. Load delays a read and never fails it. The metadata, not this package, records which
// segments are remote.
package fetch
