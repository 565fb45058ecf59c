package tcpproxy

import (
	"net"

	"golang.org/x/sys/unix"
)

// discardPackets makes the kernel ignore all that arrives for a socket, unless that is closed already.
func discardPackets(conn *net.TCPConn) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return
	}

	acceptNothing := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	_ = raw.Control(func(fd uintptr) {
		if err := unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &acceptNothing); err != nil {
			panic("tcpproxy: attach a socket filter: " + err.Error())
		}
	})
}
