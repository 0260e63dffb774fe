package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// The framing of raft messages. A raft connection carries requests in one direction, and their responses, in order, in
// the other:
//
//	1 byte   request: its kind; response: 0, or 1 if the body is an error message
//	4 bytes  length of the body, big endian
//	rest     the body
//
// The body holds the message's fields in the order of fieldCodec.message, which omits those that raft.RPCHeader
// supersedes. Numbers are uvarints, and byte slices are prefixed with their length. The contents of a snapshot follow
// its request.
const (
	raftAppend   = 'a'
	raftVote     = 'v'
	raftPreVote  = 'p'
	raftSnapshot = 's'
	raftElect    = 't'

	raftHeadSize = 1 + 4
	// maxRaftMessage is the maximum size of a raft message. It must fit a batch of entries of up to maxMessage bytes each.
	maxRaftMessage = 1<<32 - 1
)

// newRequest returns an empty request of a kind, or nil for an unknown kind.
func newRequest(kind byte) any {
	switch kind {
	case raftAppend:
		return &raft.AppendEntriesRequest{}
	case raftVote:
		return &raft.RequestVoteRequest{}
	case raftPreVote:
		return &raft.RequestPreVoteRequest{}
	case raftSnapshot:
		return &raft.InstallSnapshotRequest{}
	case raftElect:
		return &raft.TimeoutNowRequest{}
	}
	return nil
}

// encodeMessage encodes a message with its header. kind is the request kind, or the response status.
func encodeMessage(dst []byte, kind byte, message any) ([]byte, error) {
	f := fieldCodec{data: append(dst[:0], kind, 0, 0, 0, 0), writes: true}
	if text, isError := message.(error); isError {
		f.data = append(f.data, text.Error()...)
	} else {
		f.message(message)
	}
	size := len(f.data) - raftHeadSize
	if f.failed || size > maxRaftMessage {
		return nil, fmt.Errorf("cannot send raft message %T of %d bytes", message, size)
	}
	binary.BigEndian.PutUint32(f.data[1:], uint32(size))
	return f.data, nil
}

// decodeMessage decodes data into message, whose byte slices then alias data.
func decodeMessage(data []byte, message any) error {
	f := fieldCodec{data: data}
	f.message(message)
	if f.failed || len(f.data) != 0 {
		return errors.New("corrupt raft message")
	}
	return nil
}

// fieldCodec encodes or decodes message fields, so that one field list serves both directions. Encoding must not modify
// the message, because raft sends it to several nodes concurrently.
type fieldCodec struct {
	data   []byte // written so far, or left to read
	writes bool
	failed bool
}

func (f *fieldCodec) message(message any) {
	switch m := message.(type) {
	case *raft.AppendEntriesRequest:
		f.header(&m.RPCHeader)
		f.numbers(&m.Term, &m.PrevLogEntry, &m.PrevLogTerm, &m.LeaderCommitIndex)
		f.entries(&m.Entries)
	case *raft.AppendEntriesResponse:
		f.header(&m.RPCHeader)
		f.numbers(&m.Term, &m.LastLog)
		f.flags(&m.Success, &m.NoRetryBackoff)
	case *raft.RequestVoteRequest:
		f.header(&m.RPCHeader)
		f.numbers(&m.Term, &m.LastLogIndex, &m.LastLogTerm)
		f.flags(&m.LeadershipTransfer)
	case *raft.RequestVoteResponse:
		f.header(&m.RPCHeader)
		f.numbers(&m.Term)
		f.flags(&m.Granted)
	case *raft.RequestPreVoteRequest:
		f.header(&m.RPCHeader)
		f.numbers(&m.Term, &m.LastLogIndex, &m.LastLogTerm)
	case *raft.RequestPreVoteResponse:
		f.header(&m.RPCHeader)
		f.numbers(&m.Term)
		f.flags(&m.Granted)
	case *raft.InstallSnapshotRequest:
		f.header(&m.RPCHeader)
		f.bytes(&m.Configuration)
		version, size := uint64(m.SnapshotVersion), uint64(m.Size)
		f.numbers(&version, &m.Term, &m.LastLogIndex, &m.LastLogTerm, &m.ConfigurationIndex, &size)
		if !f.writes {
			m.SnapshotVersion, m.Size = raft.SnapshotVersion(version), int64(size)
		}
	case *raft.InstallSnapshotResponse:
		f.header(&m.RPCHeader)
		f.numbers(&m.Term)
		f.flags(&m.Success)
	case *raft.TimeoutNowRequest:
		f.header(&m.RPCHeader)
	case *raft.TimeoutNowResponse:
		f.header(&m.RPCHeader)
	default:
		f.failed = true
	}
}

func (f *fieldCodec) header(h *raft.RPCHeader) {
	version := uint64(h.ProtocolVersion)
	f.numbers(&version)
	if !f.writes {
		h.ProtocolVersion = raft.ProtocolVersion(version)
	}
	f.bytes(&h.ID)
	f.bytes(&h.Addr)
}

func (f *fieldCodec) numbers(numbers ...*uint64) {
	for _, number := range numbers {
		if f.writes {
			f.data = binary.AppendUvarint(f.data, *number)
			continue
		}
		value, size := binary.Uvarint(f.data)
		if size <= 0 {
			f.failed, f.data = true, nil
			return
		}
		*number, f.data = value, f.data[size:]
	}
}

func (f *fieldCodec) flags(flags ...*bool) {
	for _, flag := range flags {
		number := uint64(0)
		if *flag {
			number = 1
		}
		f.numbers(&number)
		if !f.writes {
			*flag = number != 0
		}
	}
}

func (f *fieldCodec) bytes(value *[]byte) {
	length := uint64(len(*value))
	f.numbers(&length)
	switch {
	case f.writes:
		f.data = append(f.data, *value...)
	case length > uint64(len(f.data)):
		f.failed, f.data = true, nil
	case length > 0:
		*value, f.data = f.data[:length:length], f.data[length:]
	}
}

func (f *fieldCodec) entries(entries *[]*raft.Log) {
	count := uint64(len(*entries))
	f.numbers(&count)
	for i := uint64(0); i < count && !f.failed; i++ {
		if !f.writes {
			*entries = append(*entries, &raft.Log{})
		}
		entry := (*entries)[i]
		kind, appended := uint64(entry.Type), uint64(0)
		if !entry.AppendedAt.IsZero() {
			appended = uint64(entry.AppendedAt.UnixNano())
		}
		f.numbers(&entry.Index, &entry.Term, &kind, &appended)
		f.bytes(&entry.Data)
		f.bytes(&entry.Extensions)
		if !f.writes {
			entry.Type = raft.LogType(kind)
			if appended != 0 {
				entry.AppendedAt = time.Unix(0, int64(appended))
			}
		}
	}
}
