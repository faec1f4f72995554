package health

import "time"

// maxLagAge is how long the last message of a member tells its lag.
const maxLagAge = 5 * time.Second

// IsLagKnown reports whether a member that has been silent for so long has a known lag. Behind a broken link, the member
// still gets all decisions from the other members, and only its report of them is missing.
func IsLagKnown(silence time.Duration) bool { return silence < maxLagAge }
