# Traefik sends requests to the healthy servers.
. "${script%/*}/network.bash"
export ETCDCTL_DIAL_TIMEOUT=${patience}s ETCDCTL_COMMAND_TIMEOUT=${patience}s
adopt doozerd-in-place-of-etcd.1
once traefik.1 >proxy
once traefik.1 's/proxy/web/g; s,read traefik,readwrite traefik/http/services/web/,' >web
both traefik.2
applied
text traefik.3 "s/^    //; s/TOKEN/$(sed -n 1p proxy)/" >traefik.yml
echo 'global: {checkNewVersion: false, sendAnonymousUsage: false}' >>traefik.yml
traefik &
token=$(sed -n 1p web)
serve 7 traefik.4
serve 8 traefik.4

# A request to a dead server must show in the output.
answers() { curl -sS -m 2 -H 'Host: web.example' 'http://127.0.0.1/?[1-4]' 2>&1; }
follows_health answers
rm /var/host7/health
eventually lists '404 page not found' answers
