edit='s/-durable/& -web-edit/' rolling
ln -s certs/ca.pem .
for shell in "${shells[@]}"; do
	$shell -eu monitor.1 &
	$shell -eu monitor.1
	wait $!
done
for target in $(grep -o 'db[0-9].example:8000' monitor.2); do
	curl -fsS --cacert ca.pem -u "prometheus:$DOOZER_ROSECRET" "https://$target/metrics" | grep '^doozerd_tolerated_failures 1'
done

typed files-over-http.1
typed files-over-http.2 '$d' | grep 8080
typed files-over-http.2 "\$!d; s/\"12\"/\"$(ask 1 stat /config/port | cut -d ' ' -f 1)\"/"
fails typed files-over-http.2 '$!d; s/"12"/"1"/; s/8081/8082/' # with an old rev
[ "$(doozer get -latest /config/port)" = 8081 ]

rev=$(doozer put /app/replicas 3)
typed events.1 "s/rev=9/rev=$rev/" >events &
eventually grep '"path":"/app/replicas","value":"3"' events

# Each check of the monitor fails at a node that runs, but has no quorum.
crash 2 3
for shell in "${shells[@]}"; do
	while read -r check; do eventually fails $shell -euc "$check"; done <monitor.1
done
start 2 3
