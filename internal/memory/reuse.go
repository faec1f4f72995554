package memory

// maxSpare is the largest capacity of a slice that is kept for the next turn, in elements.
const maxSpare = 1024

// Emptied returns s without its elements, to be reused. It drops a slice that only a burst has needed.
func Emptied[T any](s []T) []T {
	if cap(s) > maxSpare {
		return nil
	}
	clear(s)
	return s[:0]
}
