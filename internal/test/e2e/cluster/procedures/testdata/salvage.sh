# One disk is gone. The others are damaged, each at another place.
doozer put /config/a first-victim
doozer put /config/b second-victim
doozer put /config/c last-write
for host in 2 3; do eventually grep -q last-write disk$host/journal; done
prints 'stop doozerd' doozer salvage disk3/journal
crash 1 2 3
damage() { printf X | dd of="$1" bs=1 conv=notrunc status=none seek="$(grep -abo "$2" "$1" | cut -d: -f1)"; }
rm -r disk1
damage disk2/journal first-victim
damage disk3/journal second-victim
start 1 2 3
eventually grep 'damaged.*doozer salvage /var/lib/doozer/journal' db3.log
prints 'stop doozerd' doozer salvage disk3/journal

stop 1 2 3 $observer # step 1
cp disk3/journal damaged
for host in 2 3; do (on $host "$(<disaster-recovery.1)"); done
(on 3 "$(<disaster-recovery.2)")
cmp damaged disk3/journal.before-salvage
start 1 2 3 $observer
eventually prints first-victim ask 1 get /config/a
tolerant

# Two hosts are gone, and the third is intact.
crash 1 2 3
stop $observer # step 1
(on 3 "$(<disaster-recovery.2)")
list='3 4 5'
start $list $observer
