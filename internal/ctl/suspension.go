package ctl

import "time"

// Contents of the file store.SuspendedPath, which the first node of a new cluster writes.
const (
	AfterEscape   = "by an escape"
	AfterRecovery = "by a recovery"

	// AfterShortSessions is for a recovery from a cluster in which no ttl was above DefaultTTL.
	AfterShortSessions = "by a recovery, without long sessions"
)

// LongestBefore returns the longest ttl that a session of the lost cluster may have, from the content of the file.
func LongestBefore(suspended []byte) time.Duration {
	if string(suspended) == AfterShortSessions {
		return DefaultTTL
	}
	return MaxTTL
}
