//go:build !darwin && !linux

package diskmark

import "os"

// tryLock does nothing on other systems, for which the project releases no programs.
func tryLock(*os.File) (bool, error) { return true, nil }

func unlock(*os.File) error { return nil }
