# The disks move to other hosts in turn. A host is ready only when the record has its address: the next one stops at once.
for host in 1 2 3; do
	new=$((host + 3))
	stop $host
	mv disk$host disk$new
	list=${list/$host/$new}
	start $new
	eventually prints '^ok$' page $new /readyz
	prints "^disk .* db$new.example:8046" ask $new get /ctl/quorum
done
