ask 3 nop
crash 1 2
eventually typed force-a-new-cluster.1
stop 3
list='3 4 5'
start $list
eventually prints 'locks are suspended' ask 3 status
eventually prints '^doozerd_locks_suspended 1' page 3 /metrics
