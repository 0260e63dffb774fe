//go:build !linux

package server

import (
	"errors"
	"os"

	"github.com/firnlog/firn/internal/heavy"
)

const sendfileSupported = false

// errSendfileUnsupported means that sendfile cannot be used for a file, which must be copied through memory instead.
var errSendfileUnsupported = errors.New("sendfile is used on Linux only")

// fileSender is empty on platforms where sendfile is not used.
type fileSender struct{}

func (s *sender) sendFile(*os.File, int64, int64, *heavy.Budget) (int64, error) {
	return 0, errSendfileUnsupported
}
