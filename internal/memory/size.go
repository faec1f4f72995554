package memory

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

var units = []string{"B", "KiB", "MiB", "GiB", "TiB"}

// Format returns a size for people, such as "179.2 MiB".
func Format(bytes int64) string {
	n, unit := float64(bytes), 0
	for ; n >= 1024 && unit+1 < len(units); unit++ {
		n /= 1024
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", n), ".0") + " " + units[unit]
}

var errSize = errors.New("must be a whole number of bytes above 0, or of KiB, MiB, GiB or TiB, such as 512MiB")

// Parse parses a positive size. Units are powers of 1024, in either case: 1G, 1GB, 1Gi and 1GiB are the same.
func Parse(text string) (int64, error) {
	number, shift := strings.TrimSuffix(strings.ToUpper(text), "B"), 0
	for i, unit := range units[1:] {
		digits, hasUnit := strings.CutSuffix(strings.TrimSuffix(number, "I"), unit[:1])
		if hasUnit {
			number, shift = digits, 10*(i+1)
			break
		}
	}
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil || n < 1 || n > math.MaxInt64>>shift {
		return 0, errSize
	}
	return n << shift, nil
}
