//go:build unix

package harness

import (
	"fmt"
	"syscall"
	"testing"
)

// ReserveAddress returns a loopback address that refuses connections until a server listens on it.
// The kernel gives its port to no other socket before the test ends, so the server can start late
// and restart. A port that was only seen to be free may go to a parallel test in the meantime.
//
// The reservation is a socket that is bound but does not listen. Linux lets a server bind the same
// address if both set SO_REUSEADDR, which PostgreSQL, MySQL and Go do.
func ReserveAddress(t testing.TB) string {
	t.Helper()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatalf("open a socket: %v", err)
	}
	syscall.CloseOnExec(socket)
	t.Cleanup(func() { _ = syscall.Close(socket) })

	if err := syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		t.Fatalf("share the socket's address: %v", err)
	}
	if err := syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatalf("reserve a port: %v", err)
	}

	bound, err := syscall.Getsockname(socket)
	if err != nil {
		t.Fatalf("read the reserved port: %v", err)
	}
	return fmt.Sprintf("127.0.0.1:%d", bound.(*syscall.SockaddrInet4).Port)
}
