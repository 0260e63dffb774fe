// Package group is the group coordinator. For the partitions of __consumer_offsets that this broker leads, it keeps the
// groups, their timers and their committed offsets, runs their state machines (packages classic, consumer, share and
// streams), and responds to their members. broker/api passes it decoded requests, and broker/coordinator stores its
// state. A write is acknowledged once its records are below the high watermark. The package does not access sockets,
// log files or other brokers itself.
package group
