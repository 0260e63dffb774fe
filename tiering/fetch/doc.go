// Package fetch reads remote segments: whole batches for Fetch, and records by timestamp for ListOffsets. The tiering
// manager runs one Reader for all partitions of a broker. It downloads objects in chunks, which consumers share, and
// verifies them on arrival. The metadata, not this package, records which segments are remote.
//
// A stream is one consumer's position in one partition, and a flow is all streams of a consumer. A chunk belongs to the
// stream that needs it, and normally stays in memory until the stream has passed it or has stopped. Downloads queue for
// memory, which the flows share equally, so heavy load delays reads instead of failing them.
package fetch
