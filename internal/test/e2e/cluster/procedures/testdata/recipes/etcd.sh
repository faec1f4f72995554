# The commands of etcd.md, with a real etcd as the source. A script stands in for consul.
options='-etcd HOST:2379' production
export ETCDCTL_DIAL_TIMEOUT=${patience}s ETCDCTL_COMMAND_TIMEOUT=${patience}s OLD_PASSWORD=old
new() { etcdctl --endpoints https://db1.example:2379 --cacert ca.pem --user "${user-root:$DOOZER_RWSECRET}" "$@"; }
old() { etcdctl --endpoints https://old1.example:2379 --cacert ca.pem "$@"; }

both doozerd-in-place-of-etcd.1
has /etcd/kv/:app:limit 100
DOOZER_RWSECRET=wrong refused 'authentication failed' doozerd-in-place-of-etcd.1

# etcdctl would ask for the password on the terminal.
either 'already exists' 'doozerd-in-place-of-etcd.1 authentication.1' 's/user add root/& --new-user-password=word/'
user=root:word new user list | grep -x root
both authentication.2
doozer users | grep 'apiserver.*admin'

doozer cert certs old1.example >/dev/null
etcd --data-dir old --unsafe-no-fsync --bcrypt-cost 4 --listen-peer-urls http://127.0.0.31:2380 \
	--listen-client-urls https://127.0.0.31:2379 --advertise-client-urls https://old1.example:2379 \
	--cert-file certs/old1.example/cert.pem --key-file certs/old1.example/key.pem 2>etcd.log &
eventually old put /app/prefix copied
old put /other/key moved

# The status of a pipe is that of import, which must notice that its source has failed.
export ETCDCTL_ENDPOINTS=https://old1.example:2379 ETCDCTL_CACERT=ca.pem
program stubs/consul 'echo "[{\"key\": \"from/consul\", \"flags\": 0, \"value\": \"eWVz\"}]"'
either "$conflict" copy-only-some-keys.1
unset ETCDCTL_ENDPOINTS ETCDCTL_CACERT
has /etcd/kv/:app:prefix copied
has /etcd/kv/:other:key ''
doozer show /etcd/kv | grep 'from:consul.*yes'
program stubs/consul 'exit 1'
refused 'it is empty' copy-only-some-keys.1 1d
ETCDCTL_CACERT=missing.pem refused 'it is empty' copy-only-some-keys.1 2d

for name in root app; do
	old user add $name:old
	old role add $name
	old user grant-role $name $name
done
old role grant-permission app --prefix read /other/
old auth enable
OLD_PASSWORD=wrong refused 'authentication failed' copy-the-data.1
has /etcd/kv/:other:key ''

# If both copies write a key, its version is wrong, and both must notice that. The manual then says to repeat the import.
copies copy-the-data.1
for n in 1 2; do wait "${running[n]}" || grep -qE "$conflict" out$n || report copy-the-data.1; done
once copy-the-data.1
has /etcd/kv/:other:key moved
new get -w json /other/key | grep '"version":1,'

# Step 3 has ETCDCTL_CACERT from step 2.
refused app-password 'copy-the-data.1 copy-the-data.2' /import/d
echo new >app-password
both 'copy-the-data.1 copy-the-data.2' /import/d
[ "$(user=app:new new get --print-value-only /other/key)" = moved ]
