//go:build !linux

package render

import "math"

// execLimits knows no limit of this system, so only the start of a program finds one.
func execLimits() environLimits { return environLimits{math.MaxInt, math.MaxInt} }
