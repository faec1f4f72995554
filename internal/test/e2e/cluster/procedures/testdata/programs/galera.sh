# Each writer that elect names has all confirmed rows.
. "${script%/*}/faults.bash"
token=$(doozer grant db -write /db)
applied
export HOME=/var
printf '%s\n' '[client]' user=admin password=admin connect-timeout=2 >/var/.my.cnf
printf '%s\n' '[mariadbd]' user=nobody skip-name-resolve innodb-log-file-size=8M binlog-format=ROW innodb-autoinc-lock-mode=2 \
	wsrep-on wsrep-sync-wait=1 wsrep-provider=/usr/lib/galera/libgalera_smm.so wsrep-provider-options=gcache.size=16M \
	wsrep-cluster-address=gcomm://10.0.0.7,10.0.0.8,10.0.0.9 >/var/server.cnf
printf '%s;\n' 'FLUSH PRIVILEGES' "GRANT ALL ON *.* TO admin IDENTIFIED BY 'admin'" 'CREATE DATABASE app' \
	'CREATE TABLE app.t (n INT PRIMARY KEY)' 'CREATE TABLE app.requests (n SERIAL PRIMARY KEY)' >/var/init.sql
TMPDIR=/var/host7 mariadb-install-db --no-defaults --user=nobody --datadir=/var/data --skip-test-db --skip-name-resolve \
	--innodb-log-file-size=8M --extra-file=/var/init.sql >installed

sql() { mariadb -h "10.0.0.$1" -Nse "$2"; }

# elected_is_not N puts the host that is elected into $writer.
elected_is_not() { writer=$(doozer get -latest /db/master | cut -d. -f4) && [ "${writer:-$1}" != "$1" ]; }

# goes_on requires all confirmed rows in the first answer of the writer, and adds more.
rows=0
goes_on() {
	eventually sql "$writer" 'SELECT COUNT(*) FROM app.t'
	[ "$(<said)" = $rows ]
	eventually sql "$writer" "$(seq -f 'REPLACE INTO app.t VALUES (%g);' $((rows + 1)) $((rows + 20)))"
	rows=$((rows + 20))
}

first=--wsrep-new-cluster
for n in 7 8 9; do
	cp -a /var/data /var/host$n
	supervised $n elect "$(text a-writer-for-galera.1)"
	on $n 'TMPDIR=$PWD mariadbd --defaults-file=/var/server.cnf --datadir=$PWD/data --socket=$PWD/socket \
		--wsrep-node-address=$ADDRESS 2>log '$first &
	first=
	eventually sql $n 'SELECT * FROM app.t' || { tail -n 30 /var/host$n/log; false; }
done
eventually elected_is_not 0
goes_on

# A desynced writer, such as a donor, is replaced although its wsrep_ready stays ON.
replaces_desynced_writer() {
	eventually elected_is_not 0
	local former=$writer
	sql "$former" 'SET GLOBAL wsrep_desync = ON'
	eventually elected_is_not "$former"
	goes_on
	sql "$former" 'SET GLOBAL wsrep_desync = OFF'
}
with_killed_node replaces_desynced_writer
with_each_host_silent replaces_desynced_writer

restart_candidates() {
	local n
	for n in 7 8 9; do restart KILL $n elect; done
}
before_the_cluster restart_candidates
replaces_desynced_writer

# Nobody is elected while all servers are desynced.
nobody_is_elected() { doozer stat /db/master 2>&1 | grep 'No such file'; }
for n in 7 8 9; do sql $n 'SET GLOBAL wsrep_desync = ON'; done
eventually nobody_is_elected
for n in 7 8 9; do sql $n 'SET GLOBAL wsrep_desync = OFF'; done
eventually elected_is_not 0

# In a planned stop, a client may have to wait for the next writer, but no write fails or is lost.
insert() {
	until elected_is_not 0 2>/dev/null; do sleep 0.1; done
	sql "$writer" 'INSERT INTO app.requests VALUES ()'
}
stop_writer() {
	eventually doozer stat /db/master.line
	restart TERM "$writer" elect
	eventually elected_is_not "$writer"
}
under_requests insert stop_writer
lists "$(wc -l <requests)" sql "$writer" 'SELECT COUNT(*) FROM app.requests'

dies "$writer"
eventually elected_is_not "$writer"
goes_on

# A server that has left Galera still answers, but fails the check.
sql "$writer" "SET GLOBAL wsrep_cluster_address = ''"
former=$writer
eventually elected_is_not "$former"
sql "$former" "SHOW STATUS LIKE 'wsrep_ready'" | grep -w OFF
goes_on
