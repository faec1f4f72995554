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

// Parse parses a positive size. The syntax is that of GOMEMLIMIT.
func Parse(text string) (int64, error) {
	number := strings.TrimRight(text, "BKMGTi")
	for i, unit := range units {
		if suffix := text[len(number):]; suffix == unit || suffix == "" {
			n, err := strconv.ParseInt(number, 10, 64)
			if err != nil || n < 1 || n > math.MaxInt64>>(10*i) {
				break
			}
			return n << (10 * i), nil
		}
	}
	return 0, errSize
}
