before=$(doozer stat /config/precious)
crash 1 2
eventually prints '^doozerd_writes_blocked 1' page 3 /metrics
prints 'nothing can be written|no majority' page 3 /readyz
start 1
eventually prints '^ok' page 3 /readyz
crash 1 3
start 2 3
eventually ask 2 put /config/later yes
eventually ask 3 nop
prints 'are no quorum' ask 2 member remove db3.example

# A host gets an empty disk.
rm -r disk1
start 1
tolerant

# All disks move.
stop $observer # as in moving.md
stop 1 2 3
for host in 1 2 3; do mv disk$host disk$((host + 3)); done
list='4 5 6'
start $list
eventually ask 4 status
start $observer
[ "$(ask 4 stat /config/precious)" = "$before" ]
