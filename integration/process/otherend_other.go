//go:build integration && !linux

package process

import (
	"errors"
	"net"
)

func otherEnd(net.Conn) (string, error) { return "", errors.ErrUnsupported }
