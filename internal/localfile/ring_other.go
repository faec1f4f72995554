//go:build !linux

package localfile

import "os"

// Only Linux has rings.
type ring struct{}

func newRing() *ring { return nil }

func (*ring) write(*os.File, []byte, int64) (int, error) { return 0, nil }

func (*ring) awaitSync(*os.File) (synced bool, err error) { return false, nil }

func (*ring) close() {}

func syncData(f *os.File) error { return f.Sync() }
