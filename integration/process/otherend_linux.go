//go:build integration

package process

import (
	"encoding/binary"
	"fmt"
	"net"

	"golang.org/x/sys/unix"
)

// otherEnd is what /proc calls the socket at the other end of a connection on IPv4 loopback. It looks up that one
// socket, see sock_diag(7). Reading /proc/net/tcp instead takes longer with every socket of the machine, so that
// handshakes time out, and their retries add more sockets.
func otherEnd(conn net.Conn) (string, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return "", fmt.Errorf("open sock_diag: %w", err)
	}
	defer func() { _ = unix.Close(fd) }()
	request := socketRequest(conn.RemoteAddr().(*net.TCPAddr), conn.LocalAddr().(*net.TCPAddr))
	if _, err := unix.Write(fd, request); err != nil {
		return "", fmt.Errorf("write to sock_diag: %w", err)
	}
	response := make([]byte, 1<<10)
	if _, err := unix.Read(fd, response); err != nil {
		return "", fmt.Errorf("read from sock_diag: %w", err)
	}
	const kind, inode = 4, 68 // positions in nlmsghdr and inet_diag_msg
	native, body := binary.NativeEndian, response[unix.SizeofNlMsghdr:]
	if native.Uint16(response[kind:]) == unix.NLMSG_ERROR {
		return "", fmt.Errorf("look up the socket: %w", unix.Errno(-native.Uint32(body)))
	}
	return fmt.Sprintf("socket:[%d]", native.Uint32(body[inode:])), nil
}

// socketRequest encodes an nlmsghdr and an inet_diag_req_v2.
func socketRequest(local, remote *net.TCPAddr) []byte {
	const bodyBytes, noCookie = 56, 1<<64 - 1
	native, request := binary.NativeEndian, make([]byte, unix.SizeofNlMsghdr+bodyBytes)
	native.PutUint32(request, uint32(len(request)))
	native.PutUint16(request[4:], unix.SOCK_DIAG_BY_FAMILY)
	native.PutUint16(request[6:], unix.NLM_F_REQUEST)
	body := request[unix.SizeofNlMsghdr:]
	body[0], body[1] = unix.AF_INET, unix.IPPROTO_TCP
	binary.BigEndian.PutUint16(body[8:], uint16(local.Port))
	binary.BigEndian.PutUint16(body[10:], uint16(remote.Port))
	copy(body[12:], local.IP.To4())
	copy(body[28:], remote.IP.To4())
	native.PutUint64(body[48:], noCookie)
	return request
}
