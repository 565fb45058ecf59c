//go:build !linux

package tcpproxy

import "net"

func discardPackets(*net.TCPConn) { panic("tcpproxy: LostHost needs Linux") }
