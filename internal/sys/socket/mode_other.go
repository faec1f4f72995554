//go:build !unix

package socket

import "net"

// Unblock does nothing: descriptors have no such mode here.
func Unblock(net.Conn) {}

const canTryWrite = false

func tryWrite(uintptr, []byte) int { return 0 }
