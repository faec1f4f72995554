# Moves that need another -a. The operator does what the status says.

# follow N waits until the status of a host advises $list, and restarts the host with that list.
follow() {
	local hosts
	hosts=$(printf ',db%s.example:8046' $list)
	eventually prints "restart doozerd with -a ${hosts#,} on each" ask "$1" status
	stop "$1"
	start "$1"
}

# The new host still lists the old one, as a clone that is to be added would.
stop 3
mv disk3 disk4
list='1 2 3 4' start 4
list='1 2 4'
follow 4
tolerant

# Two of three disks move together.
stop $observer # as in moving.md
stop 2 4
mv disk2 disk5
mv disk4 disk6
list='1 5 6'
start 5 6
eventually ask 5 put /config/moved two
eventually prints 'do not clear any journal directory: restart db1.example:8046 with the -a' ask 5 status
follow 1
tolerant
[ "$(ask 1 get -latest /config/moved)" = two ]
start $observer
observing

# The new host lists none of the others.
stop 1
mv disk1 disk2
list='2 3 4' start 2
list='2 5 6'
follow 2
tolerant

# A disk moves beside a dead host.
stop $observer # as in moving.md
crash 2 6
mv disk2 disk4
list='4 5 6'
start 4
follow 5
eventually ask 4 put /config/moved one
start 6 $observer
