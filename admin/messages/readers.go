package messages

import (
	"maps"
	"net/http"
	"sync"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/security/access"
)

const (
	// maxCalls limits the concurrent requests that read records on a node. Each may hold about 20 MB of memory.
	maxCalls = 16
	// maxUserCalls limits the concurrent read requests of one user. Once the node runs this many in total, the remaining
	// slots are kept for administrators and for users with no request running. Without authentication, all callers count
	// as one user.
	maxUserCalls = 12
	// reservedCalls is the number of slots beyond maxCalls that only users with Alter on the cluster may use.
	reservedCalls = 4
)

// readers limits concurrent read requests and each user's read rate. It tracks a user while the user has a request
// running or is still being throttled. The zero value is ready to use.
type readers struct {
	mu    sync.Mutex // guards the fields below, and reader.calls; a leaf lock
	calls int
	users map[string]*reader
}

type reader struct {
	calls int
	bytes *limit.Bytes
}

// callLimit returns how many read requests the node may run in total, including a user's new request. userCalls is the
// number of requests that this user is already running.
func callLimit(userCalls int, administrator bool) int {
	switch {
	case administrator:
		return maxCalls + reservedCalls
	case userCalls == 0:
		return maxCalls
	}
	return maxUserCalls
}

// enter takes a slot for a request that reads records. See readers.enter.
func (s *service) enter(c *call.Caller) (bytes *limit.Bytes, leave func(), err error) {
	return s.readers.enter(c.Who.Principal, c.May(access.Alter, acl.Cluster()), s.BytesPerSecond)
}

// enter takes a slot for a read request and returns the user's rate limiter, or fails with 429 if no slot is available.
// Call leave to release the slot.
func (r *readers) enter(principal string, administrator bool, bytesPerSecond int64) (
	bytes *limit.Bytes, leave func(), err error,
) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.users, func(_ string, user *reader) bool { return user.calls == 0 && !user.bytes.Owed() })
	user := r.users[principal]
	if user == nil {
		user = &reader{bytes: limit.NewBytes(float64(bytesPerSecond))}
	}
	if r.calls >= callLimit(user.calls, administrator) || user.calls == maxUserCalls {
		return nil, nil, call.Reject(http.StatusTooManyRequests, "too many searches: this node is running %d, %d of them "+
			"for %s; stop one, or wait until one has finished", r.calls, user.calls, principal)
	}
	if r.users == nil {
		r.users = map[string]*reader{}
	}
	r.users[principal] = user
	r.calls++
	user.calls++
	return user.bytes, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.calls--
		user.calls--
	}, nil
}
