# A host is ready only when its disk counts, so the next volume may go at once.
for n in 1 2 3; do
	crash $n
	rm -r disk$n
	start $n
	eventually prints '^ok' page $n /readyz
done

# A wrong secret is no reason for a salvage.
crash 3
DOOZER_RWSECRET=mistyped start 3
eventually grep 'no quorum of the disks.*refuse each other' db3.log
fails grep salvage db3.log
crash 3

# The journals are gone, and their marks are not.
crash 1 2
for n in 1 2 3; do mv disk$n/journal journal$n; done
start 1 2 3
eventually prints 'journal is missing.*To start empty on purpose' ask 1 status
fails doozer -timeout 1 get /config/precious
for n in 1 2 3; do mv journal$n disk$n/journal; done
