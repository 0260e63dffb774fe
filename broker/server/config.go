package server

import (
	"errors"
	"fmt"
	"math"
	"time"
)

// Config sets the server's limits. Each field names the broker setting it comes from, where Kafka has one.
type Config struct {
	// MaxRequestBytes is the largest frame accepted (socket.request.max.bytes, 100 MiB).
	MaxRequestBytes int32
	// ConnectionLimits bound how many connections there are; Server.SetConnectionLimits changes them later.
	ConnectionLimits
	// MaxInFlightReplies is how many responses may be pending on a connection before reading pauses. The default is 15.
	MaxInFlightReplies int
	// MaxInFlightBytes limits the memory of requests being read or handled and, separately, of unsent responses
	// (queued.max.request.bytes; 1 GiB each by default). At the limit, reading or handling waits. Small requests and
	// responses, unauthenticated requests and the records of catch-up reads do not count.
	MaxInFlightBytes int64
	// MaxInFlightBytesPerConnection limits the memory of one connection's queued responses (128 MiB).
	MaxInFlightBytesPerConnection int64
	// MaxPooledBytes limits the memory of idle buffers that are kept for reuse. The default is 64 MiB.
	MaxPooledBytes int64
	// IdleTimeout closes a connection that is idle, or whose client does not read its responses
	// (connections.max.idle.ms, 10 min).
	IdleTimeout time.Duration
	// FrameTimeout is how long a client may stall while sending a request, or while the server holds memory for its unread
	// responses. The default is 30 s.
	FrameTimeout time.Duration
	// GracePeriod limits how long a shutdown waits for requests in flight. The default is 30 s.
	GracePeriod time.Duration
	// SendBuffer and ReceiveBuffer are the sockets' buffer sizes in bytes (socket.send.buffer.bytes,
	// socket.receive.buffer.bytes); −1 leaves them to the operating system.
	SendBuffer    int
	ReceiveBuffer int
	// RestAfter is how long a connection is idle before it releases its goroutines; 0 means 6 s.
	RestAfter time.Duration
}

// ConnectionLimits limit the number of connections and the rate at which they are accepted.
type ConnectionLimits struct {
	// MaxConnections limits the total connections of the listeners (max.connections, unlimited by default); see
	// Server.Exempt for the exception. At the limit, new connections wait.
	MaxConnections int
	// MaxConnectionsPerIP bounds the connections from one address (max.connections.per.ip, unlimited); more are closed
	// at once.
	MaxConnectionsPerIP int
	// MaxConnectionsPerIPOverrides replaces MaxConnectionsPerIP for some addresses (max.connections.per.ip.overrides).
	MaxConnectionsPerIPOverrides map[string]int
	// MaxConnectionCreationRate limits the connections accepted per second over all listeners that are not exempt
	// (max.connection.creation.rate, unlimited by default). Further connections wait.
	MaxConnectionCreationRate int
	// MaxConnectionsPerListener and MaxConnectionCreationRatePerListener are additional limits for single listeners, by
	// their names in upper case (listener.name.NAME.max.connections, listener.name.NAME.max.connection.creation.rate).
	MaxConnectionsPerListener            map[string]int
	MaxConnectionCreationRatePerListener map[string]int
}

// Defaults returns the default configuration.
func Defaults() Config {
	return Config{
		MaxRequestBytes: 100 << 20,
		ConnectionLimits: ConnectionLimits{
			MaxConnections: math.MaxInt32, MaxConnectionsPerIP: math.MaxInt32, MaxConnectionCreationRate: math.MaxInt32,
		},
		MaxInFlightReplies:            15, // three times the clients' default max.in.flight.requests.per.connection
		MaxInFlightBytes:              1 << 30,
		MaxInFlightBytesPerConnection: 128 << 20,
		MaxPooledBytes:                64 << 20,
		IdleTimeout:                   10 * time.Minute,
		FrameTimeout:                  30 * time.Second,
		GracePeriod:                   30 * time.Second,
		SendBuffer:                    -1,
		ReceiveBuffer:                 -1,
	}
}

// Validate returns an error for the first invalid setting.
func (c Config) Validate() error {
	switch {
	case c.MaxRequestBytes < 1:
		return errors.New("the maximum request size must be at least one byte")
	case c.MaxConnections < 1 || c.MaxConnectionsPerIP < 0:
		return errors.New("connection limits must not be negative, and must allow at least one connection")
	case c.MaxInFlightReplies < 1:
		return errors.New("at least one in-flight request per connection must be allowed")
	case c.MaxInFlightBytes < 1 || c.MaxInFlightBytesPerConnection < 1 || c.MaxPooledBytes < 0:
		return errors.New("limits on in-flight memory must be positive")
	case c.IdleTimeout <= 0 || c.FrameTimeout <= 0 || c.GracePeriod < 0:
		return errors.New("timeouts must be positive")
	}
	for address, limit := range c.MaxConnectionsPerIPOverrides {
		if limit < 0 {
			return fmt.Errorf("the connection limit of %s must not be negative", address)
		}
	}
	return nil
}
