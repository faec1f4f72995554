# A part of systemd.bash, after units.bash. Hosts 1 and 2 run the unit and the script restart.sh of scripts.md, with a team's token.
cat >show <<'END'
#!/bin/sh
env -0 | grep -z ^V_ | LC_ALL=C sort -z | od -c
END
cat >app.service <<'END'
[Service]
EnvironmentFile=/etc/app.env
ExecStart=sh -c 'show >/tmp/app-values; echo $$PORT >>/tmp/app; exec sleep infinity'
END
k=0
for value in '' "it's" "it's \$5 'and' \\" "'\$'" ' two  words ' $'a\n  # b\\\nc' $'\ttab\e' '"%h" ${HOME} `id`' '#;' 'a\nb\\' 'Zürich 😀'; do
	k=$((k + 1))
	printf %s "$value" | doozer add /config/common/V_$k >/dev/null
done
doozer txn 'put /config/common/PORT 1' 'put /config/prod/web/PORT 80' >/dev/null
token=$(doozer grant app -read /config -write /lock -write /restarting 2>/dev/null)
is_idle() { ! doozer stat /lock/restart && ! doozer stat /restarting; }

for n in 1 2; do
	root=/proc/${init[n]}/root
	block systemd.md '# /etc/doozer/client.env' | sed "s/TOKEN/$token/" >$root/etc/doozer/client.env
	block scripts.md '# /etc/systemd/system/app-env.service' >$root/etc/systemd/system/app-env.service
	block scripts.md 'doozer put /restarting' >$root/usr/local/bin/restart.sh
	cp app.service $root/etc/systemd/system
	cp show $root/usr/local/bin
	printf '#!/bin/sh\nwhile [ -e /tmp/unhealthy ]; do sleep 0.1; done\n' >$root/usr/local/bin/curl
	on $n 'chmod +x /usr/local/bin/*; systemctl daemon-reload'
	on $n 'systemd-analyze verify app-env.service' >said 2>&1 && [ ! -s said ] || { cat said; false; }
	on $n 'systemctl -q enable --now app-env'
done
for n in 1 2; do eventually has_said $n app 80; done
eventually is_idle

doozer run -env /config/common -env /config/prod/web sh show >values
grep -q 'V   _   9' values
on 1 'cat /tmp/app-values' | diff values -
on 1 'dash -ac ". /etc/app.env; /usr/local/bin/show"' | diff values -

# The second host waits until the first one is healthy. An overridden value restarts nothing.
for n in 1 2; do on $n 'touch /tmp/unhealthy'; done
doozer put /config/common/PORT 2 >/dev/null
doozer put /config/prod/web/PORT 81 >/dev/null
eventually doozer stat /lock/restart.line
eventually doozer get -e /restarting
first=$(doozer get /restarting)
first=${first#db}
eventually has_said "$first" app '80 81'
has_said $((3 - first)) app 80
for n in 1 2; do on $n 'rm /tmp/unhealthy'; done
for n in 1 2; do eventually has_said $n app '80 81'; done
eventually is_idle
for n in 1 2; do on $n 'systemctl -q disable --now app-env; systemctl stop app'; done
