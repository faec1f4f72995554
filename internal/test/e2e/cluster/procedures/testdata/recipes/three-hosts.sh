# Three hosts of the README, and the slots of files.md.
echo '127.0.0.11 db1' >>hosts
echo '127.0.0.12 db2' >>hosts
echo '127.0.0.13 db3' >>hosts
for n in 1 2 3; do one_serves three-hosts.1 "s/-w :/-l db$n -w db$n:/"; done
for n in 1 2 3; do eventually tolerates db$n; done

export DOOZER_URI=db1
voters() { [ "$(doozer status | grep -c ' voter ')" = "$1" ]; }
votes() { doozer status | grep "127.0.0.$1:8046 *voter"; }
doozerd -l 127.0.0.14 -w false -a db1 2>db4.log &
pids[4]=$!
eventually doozer -a 127.0.0.14 self
fourth=$(<said)
both slots.1 '/# list/!d'
printed '^/ctl/cal/2$'
either REV_MISMATCH slots.1 '/# add/!d'
eventually voters 4
both slots.1 '/# remove/!d'
eventually voters 3
for n in 1 2 3; do [ "$(doozer -a db$n self)" = "$(doozer get /ctl/cal/0)" ] || DOOZER_URI=db$n; done
both slots.1 "/# reassign/!d; s/ID/$fourth/"
eventually votes 14
eventually doozer nop
