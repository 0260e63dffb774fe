package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/internal/vfs"
)

// Backend is the client for one kind of object store. It takes full keys and does not retry whole operations: Store
// adds the key prefix, retries, scheduling and metrics. No method is optional, so that a new backend cannot weaken a
// guarantee by omission.
type Backend interface {
	Bucket
	Versions
	CopyKeeper
	io.Closer
	// Traits describes the store's capabilities. The result may change after Probe has run.
	Traits() Traits
	// Probe tests the store with the steps of p, and logs a warning for each setting that weakens a guarantee.
	Probe(ctx context.Context, p Probe) error
	// Explain adds advice for the operator to an error from probing or opening the store. err may be nil. rights describes
	// the required permissions, such as "list the bucket and read its objects".
	Explain(err error, rights string) error
	// AbortUploads aborts the multipart uploads that started before the given time and are not in use, and returns their
	// number. It does nothing for Azure and Google, which discard unfinished uploads themselves.
	AbortUploads(ctx context.Context, before time.Time) (int, error)
}

// Traits describes a Backend.
type Traits struct {
	Label string // value of the bucket label in metrics
	Place string // the store's location for messages, without secrets
	// Local is true for a store on a local disk or in memory. Slow reads from such a store are not hedged with a second
	// request, which would only lengthen its queue.
	Local bool
	// MayListAll is true if a listing may have to read its whole prefix before it visits the first key.
	MayListAll bool
	// CreatesAtomically is true if PutIfAbsent is safe against concurrent writers.
	CreatesAtomically bool
	// BilledAfterDeletion returns for how long a new object is expected to be billed after its deletion, because of a
	// minimum storage time. It may be nil.
	BilledAfterDeletion func(key string, options PutOptions) time.Duration
}

// Connect creates the Backend that a URL names, without sending a request.
type Connect func(ctx context.Context, location storeurl.URL, setup Setup) (Backend, error)

// Setup holds the settings and resources that a Store shares with its Backend.
type Setup struct {
	Dependencies
	ReadOnly bool
	Foreign  bool     // see OpenForeign
	Retrier  *Retrier // retries individual requests within an operation, such as upload parts and listing pages
	Limiter  *Limiter
	Metrics  *Metrics
}

// Dependencies are the external resources of a store.
type Dependencies struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	FS         vfs.FS     // the file system for file:// buckets
	Rand       *rand.Rand // for backoff; the store takes ownership
	// Policy is the retry policy. The zero value means DefaultRetryPolicy.
	Policy RetryPolicy
	// Transport sends the HTTP requests that the Limiter has admitted. If it is nil, the store creates its own TCP
	// transport.
	Transport http.RoundTripper
	// Heavy paces, as background work, the file I/O of a file:// bucket and the network I/O of the default transport. It
	// may be nil.
	Heavy *heavy.Budget
	// Reopen is true if this store has been opened before. A missing root directory of a file:// bucket is then not
	// created, and makes the store unreachable.
	Reopen bool
	// Credentials, if not nil, supplies the credentials instead of the environment. It is called again before they expire.
	// minio:// stores ignore it.
	Credentials func(context.Context) (Credentials, error)
	// InUse reports whether an object is still being uploaded, so that its multipart upload is not aborted as stale. It
	// may be nil.
	InUse func(key string) bool
}

// Credentials authorize requests with an access key, a token or a signature.
type Credentials struct {
	ID, Secret, Token string
	Signature         string    // an Azure shared access signature
	Expires           time.Time // zero if the credentials do not expire
	// True if the credentials come from a file that must be reread periodically, because it may be replaced.
	FromFile bool
}

// Local provides default Backend methods for a store without a server, and is meant to be embedded. Its value is the
// store's name.
type Local string

// Traits implements Backend.
func (l Local) Traits() Traits {
	return Traits{Label: string(l), Place: string(l), Local: true, CreatesAtomically: true}
}

// Probe implements Backend.
func (Local) Probe(ctx context.Context, p Probe) error { return p.All(ctx, "") }

// Explain implements Backend.
func (Local) Explain(err error, rights string) error {
	if errors.Is(err, ErrDenied) {
		return fmt.Errorf("%w; check that this process is allowed to %s", err, rights)
	}
	return err
}

// KeptCopies implements Backend.
func (Local) KeptCopies(context.Context) []string { return nil }

// AbortUploads implements Backend.
func (Local) AbortUploads(context.Context, time.Time) (int, error) { return 0, nil }

// ConnectMemory is the Connect function for mem: URLs. It returns an in-memory store for tests.
func ConnectMemory(context.Context, storeurl.URL, Setup) (Backend, error) {
	return memoryBackend{NewMemory(), "mem:"}, nil
}

type memoryBackend struct {
	*Memory
	Local
}

func (memoryBackend) Close() error { return nil }
