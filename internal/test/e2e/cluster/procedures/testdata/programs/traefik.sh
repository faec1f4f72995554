# Traefik sends requests to the healthy servers, which render writes to its file.
. "${script%/*}/faults.bash"
once traefik.1 >tokens
applied
token=$(sed -n 1p tokens)
text traefik.2 's/^    //' >/var/host9/routes.tmpl
supervised 9 render "$(text traefik.3)"
eventually test -e /var/host9/routes.yml
start_traefik < <(text traefik.4 's/^    //')
token=$(sed -n 2p tokens)
serve 7 traefik.5
serve 8 traefik.5
eventually lists '10.0.0.7 10.0.0.8' proxied

request() { proxied | fails grep -vx '10.0.0.[78]'; }
ten_planned_stops() {
	for _ in {1..10}; do
		restart TERM 8 web
		eventually lists '10.0.0.7 10.0.0.8' proxied
	done
}
under_requests request ten_planned_stops

with_killed_node follows_health proxied
with_each_host_silent follows_health proxied

# The proxy has its routes even before the cluster is back.
reboot_clients() {
	restart KILL 9 render
	restart KILL 9 traefik
	eventually lists '10.0.0.7 10.0.0.8' proxied
	restart KILL 7 web
}
before_the_cluster reboot_clients
follows_health proxied

dies 8
eventually lists 10.0.0.7 proxied
rm /var/host7/health
eventually lists 'no available server' proxied
