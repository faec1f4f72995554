//go:build !linux && !darwin

package recorder

import "errors"

func availableBytes(string) (int64, error) { return 0, errors.ErrUnsupported }
