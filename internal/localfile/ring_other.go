//go:build !linux

package localfile

import "os"

// Only Linux has rings.
type ring struct{}

func newRing() *ring { return nil }

func (*ring) writeAndSync(*os.File, []byte, int64) (written int, synced bool, err error) {
	return 0, false, nil
}

func (*ring) close() {}

func syncData(f *os.File) error { return f.Sync() }
