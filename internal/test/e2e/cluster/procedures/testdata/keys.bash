# A script for recipes.bash. etcdctl reads what each command writes with -etcd, and the other way round.
doozerd -w false -etcd 127.0.0.1:2379 2>db1.log &
pids[1]=$!
export ETCDCTL_DIAL_TIMEOUT=${patience}s ETCDCTL_COMMAND_TIMEOUT=${patience}s
eventually etcdctl del none
program value 'exec etcdctl get --print-value-only -- "$key"'

export key
long=$(printf 'я%.0s' {1..1400}) # its file has a compact name
for key in /a/b a/b / a//b/ /web/10.0.0.7:80 $' two words\n' /サービス/имя '-*?%41%' $'\xff' "$long"; do
	echo "the key ${key:0:20}"
	echo added | doozer add -etcd -- "$key"
	[ "$(./value)" = added ]
	echo set | doozer set -etcd -- "$key" -1
	[ "$(./value)" = set ]
	doozer put -etcd -- "$key" put
	[ "$(./value)" = put ]
	etcdctl put -- "$key" theirs
	[ "$(doozer get -etcd -- "$key")" = theirs ]
	doozer stat -etcd -- "$key" | grep ' 6$'
	doozer del -etcd -- "$key" -1
	[ "$(etcdctl del -- "$key")" = 0 ]
	[ "$(doozer hold -etcd -body held -- "$key" ./value)" = held ]
	[ "$(doozer elect -etcd -- "$key" elected ./value)" = elected ]
done
[ "$(etcdctl del --prefix '')" = 0 ]
