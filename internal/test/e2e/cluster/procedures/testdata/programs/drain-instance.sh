# A flag takes a server out of the proxy's list. The server keeps running, and the flag outlasts a restart of the server.
. "${script%/*}/network.bash"
token=$(doozer grant web -write /service/web)
applied
serve 7 a-service.1 's/hold/& -ttl 60s/'
serve 8 a-service.1 's/hold/& -ttl 60s/'

token=$(doozer grant proxy -read /service)
applied
program stubs/nginx 'cp upstream.conf next && mv next loaded'
on 9 "$(text drain-an-instance.1 's/^    //; s,/etc/nginx/,,')" &
upstreams() { sed -n 's/^server \(.*\):8080;$/\1/p' /var/host9/loaded; }
eventually lists '10.0.0.7 10.0.0.8' upstreams

server=$(pid_of 7 web)
once drain-an-instance.2 /del/d
eventually lists 10.0.0.8 upstreams
eventually lists 10.0.0.7 curl -fsS 10.0.0.7:8080
lists "$server" pid_of 7 web

# Host 8 leaves after host 7 is back, so the empty list shows the flag.
restart TERM 7 web
eventually doozer stat /service/web/10.0.0.7:8080
rm /var/host8/health
eventually lists '' upstreams

once drain-an-instance.2 /put/d
eventually lists 10.0.0.7 upstreams
