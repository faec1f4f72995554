old=$DOOZER_RWSECRET new=$(openssl rand -hex 32)
DOOZER_RWSECRET=$new--or--$old
rolling
DOOZER_RWSECRET=$new
rolling
fails doozer -a "db1.example&sk=$old" nop
typed feature-levels.1

# A rolling restart needs no pause.
for host in $list; do
	stop $host
	start $host
done
