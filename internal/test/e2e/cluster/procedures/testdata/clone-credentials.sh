# A clone gets its own CA, secrets, passwords and tokens.
edit=$with_etcd
rolling
etcdctl_at 1 "root:$DOOZER_RWSECRET" user add app:old-password
old_token=$(ask 1 grant app -write / -new-token)
stop 1 2 3 $observer # from here on, only the clone runs
for host in 1 2 3; do cp -a disk$host disk$((host + 3)); done
mv certs production-certs
doozer cert certs db{4,5,6,7}.example
typed create-secrets.1
list='4 5 6'
start 4 5 6 $observer
tolerant

prints '^app .*password' ask 4 users
prints '^app .*token' ask 4 users
token_works() { doozer -a "db4.example&sk=$1" put /app/written yes; }
password_works() { etcdctl_at 4 "app:$1" put /app/written yes; }
token_works "$old_token"

# A new token leaves the password valid, and a new password revokes the token.
early_token=$(ask 4 grant app -new-token)
password_works old-password
etcdctl_at 4 "root:$DOOZER_RWSECRET" user passwd app --interactive=false <<<new-password
fails token_works "$early_token"

token_works "$(ask 4 grant app -new-token)"
password_works new-password
fails token_works "$old_token"
fails password_works old-password
