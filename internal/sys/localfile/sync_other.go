//go:build !linux

package localfile

import "os"

func syncData(f *os.File) error { return f.Sync() }
