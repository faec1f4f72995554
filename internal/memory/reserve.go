package memory

// Limits of a reserve, which takes small writes above the quota.
const (
	MaxReservedValue = 4 << 10 // of a file that is not of a user or a role
	ReserveParts     = 4       // one user may take one of them

	reserveShare           = 32 // it is this part of the quota
	minReserve, maxReserve = 512 << 10, 8 << 20
)

// Reserve returns the size of a reserve above a quota.
func Reserve(quota int64) int64 { return min(max(quota/reserveShare, minReserve), maxReserve) }
