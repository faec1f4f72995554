# followed waits until the observer has joined the new cluster, so that it competes with the replacements for the slots.
followed() { eventually prints "db$observer.example" ask 3 status; }

ask 3 nop
crash 1 2
eventually prints 'doozer .*help escape' ask 3 status
eventually typed force-a-new-cluster.1
followed
rm -r disk1 disk2
start 1 2
tolerant
observing

# Again, with new addresses.
crash 1 2
eventually typed force-a-new-cluster.1
followed
list='3 4 5'
start 4 5
stop 3
start 3
eventually prints 'locks are suspended' ask 3 status
eventually prints '^doozerd_locks_suspended 1' page 3 /metrics
