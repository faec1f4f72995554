//go:build !linux && !darwin

package process

import "errors"

// Read returns an error.
func Read(int) (Info, error) { return Info{}, errors.ErrUnsupported }

func list() []Info { return nil }
