doozer lock -ttl 60 /lock/held sh -c ': >held; until [ -e release ]; do sleep 0.3; done' &
holder=$!
eventually test -e held
crash 3
eventually prints 'member replace db3.example:8046 NEW' ask 1 status
prints 'tolerates no failure' ask 1 status
eventually prints '^doozerd_disk_healthy.host="db3.example:8046". 0' page 1 /metrics
serve 4 "$(<add-replace-or-remove-a-host.1)"
typed add-replace-or-remove-a-host.2 >result
grep 'failure of 1 more host' result
typed add-replace-or-remove-a-host.2

# The power fails before the others have the new list, and only one of them returns.
crash 1 2 4
start 2
list='1 2 4'
start 4
eventually ask 4 put /config/later yes
start 1
eventually ask 1 status
: >release
wait $holder
