# A part of systemd.bash. Hosts 1 and 2 start, reload and stop the units of systemd.md, with TLS and a team's token.
# One script stands in for the servers. Only its parent may stop its worker, by SIGUSR1.
cat >server <<'END'
#!/bin/bash
say() { echo "$1" >>"/tmp/${0##*/}"; }
if [ "${1-}" = worker ]; then
	trap 'say finished; exit' USR1
	say started
else
	trap 'say reloaded' HUP
	trap 'say "stopping:$(doozer get -latest -json "$DOOZER_LOCK_PATH" | grep -vc "\"rev\":0")"; kill -USR1 $!; wait; exit 0' TERM
	setsid "$0" worker &
fi
while :; do sleep 0.1; done
END
token=$(doozer grant shop -write /service -write /scheduler 2>/dev/null)
has_said() { on "$1" "xargs </tmp/$2" | grep -x -- "$3"; }
has_loaded() { [ "$(on 1 'cat /tmp/loaded')" = "$1" ]; }
is_master() { [ "$(doozer get -latest /scheduler/master)" = "$1" ]; }
stop_unit() { on "$1" "systemctl stop $2; [ \$(systemctl show --value -p ActiveState $2) = inactive ]"; }

for n in 1 2; do
	root=/proc/${init[n]}/root
	block systemd.md '# /etc/doozer/client.env' | sed "s/TOKEN/$token/" >$root/etc/doozer/client.env
	for unit in scheduler web upstream; do
		block systemd.md "# /etc/systemd/system/$unit.service" >$root/etc/systemd/system/$unit.service
	done
	install server $root/usr/local/bin/scheduler
	install server $root/usr/local/bin/web
	printf '#!/bin/sh\ntest -s /tmp/web\n' >$root/usr/local/bin/curl
	printf '#!/bin/sh\ncp /etc/nginx/upstream.conf /tmp/loaded\n' >$root/usr/local/bin/nginx
	mkdir $root/etc/nginx
	echo '{{range files "/service/web"}}server {{.Name}};{{end}}' >$root/etc/nginx/upstream.tmpl
	on $n 'chmod +x /usr/local/bin/*; chmod 600 /etc/doozer/client.env; useradd --system app; systemctl daemon-reload'
	on $n 'systemd-analyze verify {scheduler,web,upstream}.service' >said 2>&1 && [ ! -s said ] || { cat said; false; }
	on $n 'systemctl -q enable --now scheduler web upstream'
	eventually is_master db1
done
eventually has_loaded 'server db1:8080;server db2:8080;'
eventually has_said 1 scheduler started
eventually doozer stat /scheduler/master.line

on 1 'sed -i s/server/host/ /etc/nginx/upstream.tmpl; systemctl reload scheduler web upstream'
on 2 'systemctl reload scheduler' # a standby
eventually has_said 1 scheduler 'started reloaded'
eventually has_said 1 web 'started reloaded'
eventually has_loaded 'host db1:8080;host db2:8080;'
is_master db1

# The master has its file while it stops. The file of the web server is gone before.
stop_unit 1 scheduler
eventually has_said 1 scheduler 'started reloaded stopping:1 finished'
eventually has_said 2 scheduler started
is_master db2
stop_unit 1 web
eventually has_said 1 web 'started reloaded stopping:0 finished'
eventually has_loaded 'host db2:8080;'
stop_unit 1 upstream

# A master that has lost its lock becomes a candidate again.
doozer del /scheduler/master -1
eventually has_said 2 scheduler 'started .*started'
for n in 1 2; do on $n 'systemctl -q disable --now scheduler web upstream'; done
