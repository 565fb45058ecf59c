package tcpproxy

import (
	"net"
	"syscall"
)

// discardPackets makes the kernel ignore all that arrives for a socket, unless that is closed already.
func discardPackets(conn *net.TCPConn) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return
	}

	acceptNothing := []syscall.SockFilter{{Code: syscall.BPF_RET | syscall.BPF_K}}
	_ = raw.Control(func(fd uintptr) {
		//lint:ignore SA1019 its replacement only assembles filters, and cannot attach one to a TCP socket
		if err := syscall.AttachLsf(int(fd), acceptNothing); err != nil {
			panic("tcpproxy: attach a socket filter: " + err.Error())
		}
	})
}
