for host in 1 2; do
	stop $host
	mv disk$host data
	mkdir disk$host
	mount -t tmpfs -o size=64m tmpfs disk$host
	mv data/* disk$host
	rmdir data
	start $host
	tolerant
done
for host in 1 2; do fails cp /dev/zero disk$host/filler; done

# Journals have reserved some room.
fill() {
	head -c 500000 /dev/zero | doozer -timeout 1 set /large -1 || :
	prints 'no quorum of the disk hosts' ask 3 status
}
eventually fill
eventually prints 'nothing can be written' page 3 /readyz
rm disk?/filler
