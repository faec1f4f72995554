# A server under another account reads what the recipes of systemd.md and names.md render with a token, also after a boot
# without a quorum. The umask is that of a hardened host.
production
umask 077
chmod 755 /var
token=$(doozer grant proxy -read /service/web)
doozer put /service/web/10.0.0.7:8080 ''
applied
program stubs/nginx 'echo reloaded >>reloads'
install -d -m 755 /var/nginx /var/traefik
echo '{{range files "/service/web"}}server {{.Name}};{{end}}' >/var/nginx/upstream.tmpl
text traefik.2 's/^    //' >/var/traefik/routes.tmpl

# render_in DIR COMMAND starts a command whose only secret is the token.
render_in() {
	env -C "$1" -u DOOZER_RWSECRET -u DOOZER_ROSECRET "DOOZER_URI=${DOOZER_URI%%&sk=*}&sk=$token" "$shell" -euc "exec $2" &
	renders+=($!)
}
boot() {
	renders=()
	rm -f /var/nginx/reloads
	render_in /var/nginx "$(text units-for-systemd.4 '/ExecStart=/!d; s/.*ExecStart=//')"
	render_in /var/traefik "$(text traefik.3)"
	eventually test -e /var/nginx/reloads
}
reads() {
	local file
	for file in /var/nginx/upstream.conf /var/traefik/routes.yml; do
		eventually setpriv --reuid 65534 --regid 65534 --clear-groups grep -F "$1" $file
	done
}
boot
reads 10.0.0.7:8080
crash "${renders[@]}"

# The directories are empty after the boot, as /run is.
crash "${pids[2]}" "${pids[3]}"
rm /var/nginx/upstream.conf /var/traefik/routes.yml
boot
reads 10.0.0.7:8080
crash "${renders[@]}"

# The files have survived the boot, and are newer than what the last node has.
sed -i s/10.0.0.7/10.0.0.8/ /var/nginx/upstream.conf /var/traefik/routes.yml
boot
reads 10.0.0.8:8080

start 2 3
eventually doozer put /service/web/10.0.0.9:8080 ''
reads 10.0.0.9:8080
