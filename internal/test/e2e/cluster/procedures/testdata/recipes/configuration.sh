# curl reads a directory with a team's token, and Python follows it, also across a restart of their node.
production
DOOZER_TOKEN=$(doozer grant app -read /app)
export DOOZER_TOKEN
doozer txn 'put /app/greeting Grüße' 'put /app/db/port 5432' 'put /other/password hidden'
doozer hold /app/instance sleep infinity &
eventually doozer stat /app/instance
applied

both configuration-over-http.1
doozer export -format json /app | cmp - out1
once configuration-over-http.1 's,/app,/,' | cmp - <(doozer -a "db1.example&sk=$DOOZER_TOKEN" export -format json /)
refused 403 configuration-over-http.1 's,/app,/other,'
DOOZER_TOKEN=wrong refused 401 configuration-over-http.1

follows() {
	eventually printed Grüße
	doozer put /app/db/host "Århus-$1"
	eventually printed "Århus-$1"
	crash "${pids[1]}"
	eventually doozer put /app/db/host "missed-$1"
	start 1
	eventually printed "missed-$1"
	crash "${running[@]}"
	tolerant 1 2 3
}
# given_to COMMAND is SED for a block in another language.
given_to() { printf '%s\n' 's/^    //' "1i exec env $1 <<'END'" '$a END'; }

copies configuration-over-http.2 "$(given_to 'PYTHONUTF8=1 /usr/bin/python3 -u')"
follows python
