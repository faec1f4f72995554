// Package hooks gives the simulation access to what package peer must not export, because an exported name is for good.
//
// Programs must not call these functions.
package hooks

import "github.com/ha/doozerd/internal/journal/diskmark"

// CleanStop returns what peer.Node.CleanStop would, for a *peer.Stepper that gets no further turn. Package peer sets it.
var CleanStop func(stepper any) (diskmark.CleanStop, bool)
