package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/firnlog/firn/internal/kafka"
)

// Magic starts every connection between quorum nodes. As the length of a Kafka frame it would mean 1.7 GB, so a shared
// listener can tell the protocols apart.
const Magic = "firn"

// The handshake. The node that opens a connection first sends a preamble:
//
//	4 bytes   "firn"
//	1 byte    version, 1
//	1 byte    purpose: 'r' raft, 'c' calls, 'o' an offered reverse connection
//	36 bytes  identity: cluster id, node id (big endian), metadata directory id
//	16 bytes  metadata directory id of the intended destination, or zero for any
//
// The other node responds with:
//
//	4 bytes   "firn"
//	1 byte    version, 1
//	1 byte    rejection reason, or 0 if the connection is accepted
//	36 bytes  identity
//	2 bytes   length of the rejection message, big endian, followed by the message
const (
	version               = 1
	identitySize          = 16 + 4 + 16
	preambleSize          = len(Magic) + 2 + identitySize + 16
	handshakeResponseSize = len(Magic) + 2 + identitySize + 2
	// maxRejectionText limits the length of a rejection message.
	maxRejectionText = 1 << 10
)

type purpose byte

const (
	purposeRaft  purpose = 'r'
	purposeCall  purpose = 'c'
	purposeOffer purpose = 'o'
)

// Identity identifies the node at one end of a connection, and its cluster.
type Identity struct {
	Cluster   kafka.UUID // zero if the node has not joined a cluster yet
	Node      kafka.BrokerID
	Directory kafka.UUID // the id of its metadata directory, which changes if the node loses its disk
}

// String returns the node id and directory id, for use in messages.
func (i Identity) String() string { return fmt.Sprintf("node %d (directory %s)", i.Node, i.Directory) }

func (i Identity) append(dst []byte) []byte {
	dst = append(dst, i.Cluster[:]...)
	dst = binary.BigEndian.AppendUint32(dst, uint32(i.Node))
	return append(dst, i.Directory[:]...)
}

func parseIdentity(data []byte) Identity {
	return Identity{
		Cluster:   kafka.UUID(data[:16]),
		Node:      kafka.BrokerID(binary.BigEndian.Uint32(data[16:])),
		Directory: kafka.UUID(data[20:identitySize]),
	}
}

// preamble is the first message on a connection, sent by the node that opened it.
type preamble struct {
	purpose purpose
	from    Identity
	to      kafka.UUID // the id of the destination's metadata directory; zero matches any
}

func (p preamble) encode() []byte {
	dst := append([]byte(Magic), version, byte(p.purpose))
	dst = p.from.append(dst)
	return append(dst, p.to[:]...)
}

// errVersion rejects a connection with an unknown protocol version.
var errVersion = errors.New("the other node uses a different protocol version: run the same release on all nodes")

func readPreamble(source io.Reader) (preamble, error) {
	data := make([]byte, preambleSize)
	if err := readHead(source, data); err != nil {
		return preamble{}, err
	}
	rest := data[len(Magic)+2:]
	return preamble{
		purpose: purpose(data[len(Magic)+1]), from: parseIdentity(rest), to: kafka.UUID(rest[identitySize:]),
	}, nil
}

// readHead reads the fixed-size part of a handshake message into data. It checks the magic and the version before
// reading the rest, so that a client of another protocol fails at once instead of timing out.
func readHead(source io.Reader, data []byte) error {
	head := len(Magic) + 1
	if _, err := io.ReadFull(source, data[:head]); err != nil {
		return fmt.Errorf("the connection closed during the handshake: %w", err)
	}
	if data[0] == 0 { // the high byte of a Kafka request's length
		return errors.New("received a Kafka request: clients and tools must connect to a broker (--bootstrap-server, with " +
			"the address of a client listener)")
	}
	if string(data[:len(Magic)]) != Magic {
		return fmt.Errorf("%q is not the start of a connection between nodes", data[:len(Magic)])
	}
	if data[len(Magic)] != version {
		return fmt.Errorf("version %d: %w", data[len(Magic)], errVersion)
	}
	if _, err := io.ReadFull(source, data[head:]); err != nil {
		return fmt.Errorf("the connection closed during the handshake: %w", err)
	}
	return nil
}

// Reason is why a node rejects a connection.
type Reason byte

// The rejection reasons. Their values are sent in the handshake response.
const (
	accepted Reason = 0
	// AnotherDirectory means that the connection was not addressed to the receiving node's metadata directory.
	AnotherDirectory Reason = 1
	// AnotherCluster means that the two nodes belong to different clusters, or that one of them has not joined a cluster
	// yet.
	AnotherCluster Reason = 2
	// NotUnderstood: the node does not know the version or the purpose of the connection.
	NotUnderstood Reason = 3
	// NotNow is reserved, and currently never sent. A node that is stopping or at its connection limit closes the
	// connection without a response.
	NotNow Reason = 4
)

// Rejection is the error for a connection that the other node has rejected.
type Rejection struct {
	Reason Reason
	By     Identity
	Text   string
}

// Error names the rejecting node and its reason.
func (r *Rejection) Error() string {
	return fmt.Sprintf("%s rejected the connection: %s", r.By, r.Text)
}

func encodeHandshakeResponse(self Identity, reason Reason, text string) []byte {
	text = text[:min(len(text), maxRejectionText)]
	dst := append([]byte(Magic), version, byte(reason))
	dst = self.append(dst)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(text)))
	return append(dst, text...)
}

// readHandshakeResponse reads the handshake response. It returns the other node's identity even if the error is a
// *Rejection.
func readHandshakeResponse(source io.Reader) (Identity, error) {
	data := make([]byte, handshakeResponseSize)
	if err := readHead(source, data); err != nil {
		return Identity{}, err
	}
	by := parseIdentity(data[len(Magic)+2:])
	length := binary.BigEndian.Uint16(data[handshakeResponseSize-2:])
	if length > maxRejectionText {
		return by, fmt.Errorf("%s responded with a text of %d bytes, the limit is %d", by, length, maxRejectionText)
	}
	text := make([]byte, length)
	if _, err := io.ReadFull(source, text); err != nil {
		return by, fmt.Errorf("incomplete response from %s: %w", by, err)
	}
	if reason := Reason(data[len(Magic)+1]); reason != accepted {
		return by, &Rejection{Reason: reason, By: by, Text: string(text)}
	}
	return by, nil
}

// judge decides whether to accept a connection, and returns the reason and message of a rejection.
func judge(self Identity, p preamble) (Reason, string) {
	switch {
	case p.purpose != purposeRaft && p.purpose != purposeCall && p.purpose != purposeOffer:
		return NotUnderstood, fmt.Sprintf("it does not support connection type %q", byte(p.purpose))
	case !p.to.IsZero() && p.to != self.Directory:
		return AnotherDirectory, fmt.Sprintf("the connection is meant for directory %s", p.to)
	case !p.from.Cluster.IsZero() && !self.Cluster.IsZero() && p.from.Cluster != self.Cluster:
		return AnotherCluster, fmt.Sprintf("it belongs to cluster %s, not to %s", self.Cluster, p.from.Cluster)
	case p.purpose == purposeCall:
		return accepted, ""
	case p.from.Cluster.IsZero() || self.Cluster.IsZero():
		return AnotherCluster, "one of the two nodes does not belong to a cluster yet"
	case p.purpose == purposeRaft && p.to.IsZero():
		return AnotherDirectory, "a raft connection must name its destination directory"
	}
	return accepted, ""
}
