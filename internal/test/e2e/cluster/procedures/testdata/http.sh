edit='s/-durable/& -web-edit/' rolling
ln -s certs/ca.pem .
typed monitor.1
for target in $(grep -o 'db[0-9].example:8000' monitor.2); do
	curl -fsS --cacert ca.pem -u "prometheus:$DOOZER_ROSECRET" "https://$target/metrics" | grep '^doozerd_tolerated_failures 1'
done

typed files-over-http.1
typed files-over-http.2 '$d' | grep 8080
typed files-over-http.2 "\$!d; s/\"12\"/\"$(ask 1 stat /config/port | cut -d ' ' -f 1)\"/"
[ "$(doozer get -latest /config/port)" = 8081 ]

rev=$(doozer put /app/replicas 3)
typed events.1 "s/rev=9/rev=$rev/" >events &
eventually grep '"path":"/app/replicas","value":"3"' events
