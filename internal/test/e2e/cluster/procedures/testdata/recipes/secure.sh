# A cluster without journals gets secrets and TLS by the steps of security.md.
export DOOZER_URI=db1.example,db2.example,db3.example
for n in 1 2 3; do
	doozerd -l db$n.example -a $DOOZER_URI 2>db$n.log &
	pids[n]=$!
done
tolerant 1 2 3
doozer put /precious before

# The check of the last step tells an open cluster from a secured one.
once secure-a-running-cluster.5 1d

program stubs/openssl 'echo "openssl has failed" >&2; exit 1'
refused 'openssl has failed' secure-a-running-cluster.1 's/ certs / unused /'
rm stubs/openssl
adopt secure-a-running-cluster.1

stop() { kill "${pids[$1]}" && wait "${pids[$1]}"; }
for n in 1 2 3; do
	stop $n
	one_serves secure-a-running-cluster.2 "s,certs/db1,certs/db$n,g; s/doozerd /&-l db$n.example /"
	pids[n]=$server
	tolerant 1 2 3
done
adopt secure-a-running-cluster.3
for n in 1 2 3; do
	stop $n
	one_serves secure-a-running-cluster.4 "s,certs/db1,certs/db$n,g; s/doozerd /&-l db$n.example /"
	pids[n]=$server
	tolerant 1 2 3
done
both secure-a-running-cluster.5 2d
printed '^precious$'
refused 'permission denied' secure-a-running-cluster.5 1d
