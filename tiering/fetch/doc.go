// Package fetch reads remote segments: whole batches for Fetch, and records by timestamp for ListOffsets. The tiering
// manager runs one Reader for all partitions of a broker. It reads objects in chunks of 4 MiB, with one request per
// chunk regardless of the number of consumers. It verifies each chunk on arrival, keeps it in a bounded cache that the
// consumers share equally, and reads ahead for sequential ones. Load delays a read and never fails it. The metadata,
// not this package, records which segments are remote.
package fetch
