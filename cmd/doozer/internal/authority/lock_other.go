//go:build !darwin && !linux

package authority

import "os"

// awaitLock does nothing on other systems, for which the project releases no programs.
func awaitLock(*os.File) {}
