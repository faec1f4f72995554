# Both new hosts list all five. The old ones keep running with their list of three.
list='1 2 3 4 5'
start 4 5
for host in 4 5; do typed add-replace-or-remove-a-host.3 "/remove/d; s/db4/db$host/"; done
for host in $list; do eventually prints '"tolerates":2' ask "$host" status -json; done
eventually ask 1 status
